/** Shows the progress of a rolling restart, even while the local node restarts. */
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../../../base/errors.ts'
import type { RollingRestartView } from '../../../node/restarts/views.ts'
import type { CliContext, Style, TextOutput } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import { counted, formatAge } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { drawTable } from '../../output/table.ts'

const pollMs = 250
/** Maximum silence of the local node: it may restart while the group elects a leader. */
const silentMsMax = 180_000
/** How long calls must fail before the user is notified: a busy node may only be slow. */
const noticeMs = { gone: 2_000, silent: 10_000 }

type NodeView = RollingRestartView['nodes'][number]

const stateStyles: Readonly<Record<NodeView['state'], Style>> = {
  waiting: 'dim',
  restarting: 'cyan',
  restarted: 'green',
  failed: 'red',
}

/** Labels for the states that are no longer updated once the restart has ended. */
const endedStates: Readonly<Partial<Record<NodeView['state'], string>>> = {
  waiting: 'left as it is',
  restarting: 'was restarting at the end',
}

/**
 * Writes a line for each step until the restart has ended, and returns its last state. If the local
 * node is lost, says so, and continues when it is back.
 * @throws MeshError of the local node after `silentMsMax` without an answer
 */
export async function followRestart(
  node: LocalNode,
  first: RollingRestartView,
  { isSilent }: { readonly isSilent: boolean },
  context: CliContext,
): Promise<RollingRestartView> {
  const { stdout, nowMs } = context
  const { length } = first.nodes
  const names = first.nodes.map(({ name }) => name).join(', ')
  const write = async (text: string): Promise<void> => {
    if (!isSilent) await stdout.write(text)
  }
  await write(`Restarting ${counted(length, 'node')}, one at a time: ${names}.\n`)
  let view = first
  let answeredMs = nowMs()
  const connection = new ConnectionReporter(node, context)
  for (;;) {
    const before = view
    try {
      const next = await node.ask('restart-status')
      answeredMs = nowMs()
      await connection.handleAnswer()
      if (next?.id !== first.id) {
        await write('Another restart has begun, so the end of this one is unknown.\n')
        return view
      }
      view = next
    } catch (error) {
      if (!(error instanceof MeshError) || nowMs() - answeredMs > silentMsMax) throw error
      node.signal.throwIfAborted()
      await connection.handleFailure(error)
    }
    for (const [index, one] of view.nodes.entries())
      await write(stepText(one, before.nodes[index], `${index + 1}/${length}`, stdout))
    if (view.outcome !== 'running') break
    await delay(pollMs, undefined, { signal: node.signal })
  }
  await write(endText(view))
  return view
}

/**
 * Reports when the local node stops answering and when it answers again. Stays silent during that
 * node's own planned restart.
 */
class ConnectionReporter {
  readonly #node: LocalNode
  readonly #context: Pick<CliContext, 'stderr' | 'nowMs' | 'modules'>
  #failingSinceMs: number | null = null
  #isReported = false

  constructor(node: LocalNode, context: Pick<CliContext, 'stderr' | 'nowMs' | 'modules'>) {
    this.#node = node
    this.#context = context
  }

  async handleFailure({ code, message, details }: MeshError): Promise<void> {
    const { stderr, nowMs, modules } = this.#context
    const { isReturning } = await modules.control()
    if (await isReturning(this.#node)) this.#failingSinceMs = null
    else this.#failingSinceMs ??= nowMs()
    // The details have a pid if a process holds the data folder but does not answer.
    const isGone = code === 'ERR_NO_NODE' && details['pid'] === undefined
    const failingMs = this.#failingSinceMs === null ? 0 : nowMs() - this.#failingSinceMs
    if (this.#isReported || failingMs < (isGone ? noticeMs.gone : noticeMs.silent)) return
    this.#isReported = true
    await stderr.write(
      isGone
        ? `Lost the node on ${this.#node.dataDir}. The restart goes on without it.\nTo follow it here, start that node again within ${writeDuration(silentMsMax)}. Or run rdb restart --status on another node.\n`
        : `The progress is unknown at the moment: ${message}\n`,
    )
  }

  async handleAnswer(): Promise<void> {
    this.#failingSinceMs = null
    if (!this.#isReported) return
    this.#isReported = false
    await this.#context.stderr.write(`The node on ${this.#node.dataDir} answers again.\n`)
  }
}

function stepText(
  { name, state, sinceWallMs, problem }: NodeView,
  before: NodeView | undefined,
  position: string,
  { style }: Pick<TextOutput, 'style'>,
): string {
  if (before?.state === state) return ''
  const tookMs =
    before?.state === 'restarting' && before.sinceWallMs !== null && sinceWallMs !== null
      ? sinceWallMs - before.sinceWallMs
      : null
  const took = tookMs === null ? '' : ` after ${formatDuration(tookMs)}`
  switch (state) {
    case 'waiting':
      return ''
    case 'restarting':
      return `${position} ${name} restarts…\n`
    case 'restarted':
      if (problem !== null) return `${position} ${name} is skipped: ${problem}\n`
      return `${position} ${name} ${style('green', 'is back')}${took}\n`
    case 'failed':
      return `${position} ${name} ${style('red', 'failed')}${took}\n`
  }
}

function endText({ outcome, nodes, startedWallMs, endedWallMs }: RollingRestartView): string {
  const back = nodes.filter(({ state, problem }) => state === 'restarted' && !problem).length
  const took = formatDuration((endedWallMs ?? startedWallMs) - startedWallMs)
  if (outcome === 'done') return `Restarted ${counted(back, 'node')} in ${took}.\n`
  return outcome === 'cancelled'
    ? `Cancelled after ${back} of ${counted(nodes.length, 'node')}.\n`
    : `Stopped after ${back} of ${counted(nodes.length, 'node')}.\n`
}

/** Formats the whole restart as a table. */
export function restartText(
  view: RollingRestartView,
  output: TextOutput,
  nowWallMs: number,
): string {
  const { by, nodes, startedWallMs, endedWallMs, upgrade, outcome } = view
  const states = outcome === 'running' ? {} : endedStates
  const rows = nodes.map(({ name, state, sinceWallMs }) => [
    name,
    output.style(stateStyles[state], states[state] ?? state),
    sinceWallMs === null ? '' : formatAge(sinceWallMs, nowWallMs),
  ])
  const what = upgrade ? 'Upgrade and restart' : 'Restart'
  const end = endedWallMs === null ? '' : endText(view)
  const problems = nodes
    .filter(({ problem }) => problem !== null)
    .map(({ name, problem }) => `${name}: ${problem ?? ''}\n`)
  return [
    `${what}, ordered at ${by} ${formatAge(startedWallMs, nowWallMs)}.\n`,
    drawTable([{ title: 'Node' }, { title: 'State' }, { title: 'Since' }], rows, output),
    end,
    ...problems,
  ].join('')
}
