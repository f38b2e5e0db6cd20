/** `rdb reachability`: which members the local node reaches, and how to repair a degraded path. */
import type { Command } from 'commander'
import type { PathFinding } from '../../../mesh/membership/core/types.ts'
import type {
  MeshReachabilityView,
  PathView,
  ReachabilityView,
} from '../../../mesh/membership/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, Style, TextOutput } from '../../context.ts'
import { counted, formatAge, formatCount } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { pathProblem } from '../../output/path-problem.ts'
import { isUp } from '../../output/state-text.ts'
import { drawTable } from '../../output/table.ts'

const findingStyles: Readonly<Record<PathFinding, Style>> = {
  unknown: 'dim',
  direct: 'green',
  'inbound-only': 'yellow',
  'indirect-only': 'yellow',
  'stream-only': 'yellow',
  none: 'red',
}
/** With more members than this, the matrix becomes a list of pairs. */
const matrixNodesMax = 12
const pairsShownMax = 50
/** If this many pings in a row to every member are lost, the fault is probably local. */
const isolatedAfterLosses = 5

export function configureReachability(command: Command, context: CliContext): void {
  command.option('--mesh', 'ask every member, and show all degraded paths between members')
  viewCommand(command, context, {
    notes: `Paths: direct (answers pings), indirect-only (only other members reach it), inbound-only (sends, but does not answer), stream-only (answers over TCP, but not over UDP), none, unknown (not tried yet).`,
    examples: [
      'rdb reachability',
      'rdb reachability --mesh',
      `rdb reachability --json | jq '.paths[] | select(.finding != "direct")'`,
    ],
    look: (node, { mesh = false }: ViewFlags & { readonly mesh?: boolean }) =>
      node.ask('reachability', { mesh }),
    text: (view) => {
      const { mesh } = view
      return `${pathsText(view, context)}${mesh === null ? '' : meshText(mesh, context.stdout)}`
    },
  })
}

function pathsText(view: ReachabilityView, { stdout: output, wallMs }: CliContext): string {
  const { name, paths } = view
  if (paths.length === 0) return `${name} knows no other member.\n`
  const table = drawTable(
    [
      { title: 'Member' },
      { title: 'State' },
      { title: 'Path' },
      { title: 'Since' },
      { title: 'Last ack' },
      { title: 'Last heard' },
      { title: 'Lost in a row', align: 'right' },
    ],
    paths.map((path) => [
      path.name,
      path.state,
      path.denied
        ? output.style('yellow', 'denied here')
        : isUp(path)
          ? output.style(findingStyles[path.finding], path.finding)
          : '–',
      isExpected(path) ? formatAge(path.sinceWallMs, wallMs()) : '–',
      formatAge(path.lastAckWallMs, wallMs()),
      formatAge(path.lastHeardWallMs, wallMs()),
      String(path.lostInARow),
    ]),
    output,
  )
  const advice = paths.map((path) => adviceOf(path, name)).filter((text) => text !== null)
  const up = paths.filter(isExpected)
  const direct = up.filter(({ finding }) => finding === 'direct').length
  const summary = `${name} reaches ${direct} of ${counted(up.length, 'running member')} directly.`
  const isIsolated =
    up.length > 1 && up.every(({ lostInARow }) => lostInARow >= isolatedAfterLosses)
  const isolated = `No member answers datagrams from ${name}. Check its own UDP port and firewall, and see what the others report: rdb reachability --mesh`
  return `${table}${[...advice, summary, ...(isIsolated ? [isolated] : [])].join('\n')}\n`
}

/** Whether the member should answer. A denied member never does, even over a working path. */
function isExpected(path: PathView): boolean {
  return isUp(path) && !path.denied
}

/** The next step for a path, or null if it works. */
function adviceOf(path: PathView, here: string): string | null {
  const { name, state, denied } = path
  if (state === 'failed')
    return `${name} has failed. Start it again, or remove it for good: rdb members:force-leave ${name}`
  if (denied) return `${here} blocks ${name}. See its lists with rdb peers:list.`
  const problem = pathProblem(path, here)
  return problem === null ? null : `${problem.text}. ${problem.remedy}`
}

function meshText(
  { answered, silent, degraded, omitted }: MeshReachabilityView,
  output: TextOutput,
): string {
  const head = [
    `${counted(answered, 'member')} answered.\n`,
    ...silent.map(
      ({ name, problem }) => `${output.style('yellow', `${name} did not answer: ${problem}`)}\n`,
    ),
  ].join('')
  if (degraded.length === 0)
    return `${head}No path between running members is degraded${silent.length === 0 ? '' : ', as far as is known'}.\n`
  const more = (count: number): string =>
    count === 0
      ? ''
      : `${formatCount(count)} more degraded paths. --json lists those that are known.\n`
  const froms = [...new Set(degraded.map(({ from }) => from))].sort()
  const tos = [...new Set(degraded.map(({ to }) => to))].sort()
  if (froms.length > matrixNodesMax || tos.length > matrixNodesMax) {
    const pairs = degraded
      .slice(0, pairsShownMax)
      .map(
        ({ from, to, finding, forMs, lostInARow }) =>
          `${from} → ${to}: ${output.style(findingStyles[finding], finding)} for ${formatDuration(forMs)}, ${lostInARow} lost in a row\n`,
      )
    return `${head}${pairs.join('')}${more(degraded.length - pairs.length + omitted)}`
  }
  const cellOf = (from: string, to: string): string => {
    const path = degraded.find((known) => known.from === from && known.to === to)
    if (path === undefined) return from === to ? '–' : 'ok'
    return `${output.style(findingStyles[path.finding], path.finding)} ${formatDuration(path.forMs)}`
  }
  const matrix = drawTable(
    [{ title: 'From \\ to' }, ...tos.map((title) => ({ title }))],
    froms.map((from) => [from, ...tos.map((to) => cellOf(from, to))]),
    output,
  )
  return `${head}${matrix}${more(omitted)}${commonCauses(degraded, tos)}`
}

/** If several members report the same about one member, the cause is probably there. */
function commonCauses(degraded: MeshReachabilityView['degraded'], tos: readonly string[]): string {
  return tos
    .map((to) => {
      const findings = degraded.filter((path) => path.to === to).map(({ finding }) => finding)
      return findings.length > 1 && new Set(findings).size === 1
        ? `${findings.length} members find ${to} ${findings[0] ?? ''}: the cause is probably at ${to}.\n`
        : ''
    })
    .join('')
}
