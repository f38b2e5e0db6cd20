/** The flags and the course of a bench that runs this checkout beside the last release. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { SETTLED_AFTER_MS } from '../../src/base/process/heap-growth.ts'
import type * as Library from '../../src/index.ts'
import { LAST_RELEASE } from '../../test/released/recordings.ts'
import type { NodeProcess } from '../../test/support/processes/nodes.ts'
import { refuse } from '../flags.ts'
import { CHECKOUT } from '../lab/lab-node.ts'
import { otherBuild } from './other-build.ts'
import { compare, type Measure, type Target, type Unit } from './rounds.ts'
import { MARGIN, report, type Verdict } from './verdict.ts'

export const FLAGS = {
  against: { type: 'string', default: LAST_RELEASE },
  only: { type: 'string', default: '' },
  rounds: { type: 'string', default: '3' },
  check: { type: 'boolean', default: false },
} as const

export const FLAGS_USAGE = `
  --against BUILD  a built checkout, or the last release (default ${FLAGS.against.default})
  --only TEXT      only the rows whose name has this text
  --rounds N       rounds for each row (default ${FLAGS.rounds.default})
  --check          exit with 1 if a row is over ${MARGIN} times worse than in the release`

type Flags = Readonly<Record<'against' | 'only' | 'rounds', string> & { check: boolean }>
export type Builds<T> = Readonly<Record<'release' | 'current', T>>
export type Client = Awaited<ReturnType<typeof Library.connect>>

export interface BenchRow {
  readonly name: string
  readonly run: (rounds: number) => Promise<Verdict[]>
}

/** @param start starts both builds, given their folders */
export async function runBesideRelease(
  flags: Flags,
  start: (checkouts: Builds<string>, cleanUp: AsyncDisposableStack) => Promise<BenchRow[]>,
): Promise<void> {
  const rounds = Number(flags.rounds)
  if (!Number.isInteger(rounds) || rounds < 1) refuse('--rounds takes a whole number above 0')
  const isChosen = (name: string): boolean => name.toLowerCase().includes(flags.only.toLowerCase())
  // The servers would outlive a process that a signal ends at once.
  const interrupt = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupt.abort())
  try {
    const release = await otherBuild(flags.against)
    await using cleanUp = new AsyncDisposableStack()
    const rows = await start({ release, current: CHECKOUT }, cleanUp)
    // A node collects the garbage of its start, and loses its optimized code with it. That would
    // fall into the first rounds of the build that started last, and slow only those.
    await sleep(SETTLED_AFTER_MS + 1_000)
    for (const { name, run } of rows.filter((row) => isChosen(row.name))) {
      interrupt.signal.throwIfAborted()
      for (const { text, isLoss } of await run(rounds))
        report({ text: `${name}: ${text}`, isLoss }, flags)
    }
    const names = rows.map(({ name }) => name)
    // `refuse` ends the process at once, so the servers stop first.
    await cleanUp.disposeAsync()
    if (!names.some(isChosen))
      refuse(`no row has "${flags.only}" in its name:\n${names.join('\n')}`)
  } catch (error) {
    if (!interrupt.signal.aborted) throw error
    process.exitCode = 130
  }
}

export async function startBoth<Site>(
  { release, current }: Builds<string>,
  start: (checkout: string) => Promise<Site>,
): Promise<Builds<Site>> {
  return { release: await start(release), current: await start(current) }
}

type MakeRow<Site> = (
  name: string,
  unit: Unit,
  measure: (site: Site) => Promise<number>,
  peers?: Readonly<Record<string, Measure>>,
  target?: Target,
) => BenchRow

/** Returns a function that makes a row from one measure of both sites. Peers cause no loss. */
export function rowsOf<Site>(sites: Builds<Site>): MakeRow<Site> {
  return (name, unit, measure, peers, target) => {
    const builds = { release: () => measure(sites.release), current: () => measure(sites.current) }
    return { name, run: (rounds) => compare({ ...peers, ...builds }, unit, rounds, target) }
  }
}

/** Connects a build's library to its node, and pins the node's load so that no read moves. */
export async function connectTo(
  node: NodeProcess,
  checkout: string,
  cleanUp: AsyncDisposableStack,
): Promise<Client> {
  await node.ready()
  await node.drill(5, 20)
  const library = pathToFileURL(join(checkout, 'dist/index.js')).href
  const { connect } = (await import(library)) as typeof Library
  const client = await connect({ dataDir: node.dataDir })
  cleanUp.defer(() => client.close())
  return client
}
