/** The scenarios that judge what clients see under faults. None of them judges a time. */
import { copyFileSync, existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import { MeshError } from '../../../src/base/errors.ts'
import { eventually } from '../copies/site.ts'
import { type Habit, isWrite } from './clients.ts'
import { type FaultName, FAULTS } from './faults.ts'
import { describeCall, KEPT_SQL, lostWrites, unorderedRegisters } from './judge.ts'
import type { Run, Scenario } from './run.ts'
import { HOSTS, type Parts, SYNCHRONOUS } from './voting-hosts.ts'

export const MIXED: Habit = {
  weights: { read: 40, write: 30, swap: 40, transaction: 40, insert: 46, bulk: 1, ddl: 3 },
  pauseMs: 120,
}
/** A client that only reads goes on while the others wait for their writes. */
export const READER: Habit = { weights: { read: 3, 'read-transaction': 1 }, pauseMs: 120 }
export const INSERTER: Habit = { weights: { insert: 1 }, pauseMs: 40 }

/** A long fault outlasts the lease, and the mesh's verdict on a silent member. */
const FAULT_MS = { short: 2_500, long: 9_000 } as const
const PROMOTE_SHARE = 0.25
const SECOND_FAULT_SHARE = 0.2

interface Step {
  readonly fault: FaultName
  readonly at: keyof Parts
  /** Null lasts until the other hosts write again. */
  readonly forMs: number | null
  /** A handover begins this long before the fault. */
  readonly promoteMs?: number | undefined
  /** This fault begins at another host halfway through the first. */
  readonly second?: FaultName | undefined
}

const SHORT_STEPS: readonly Step[] = [
  { fault: 'kill', at: 'primary', forMs: null },
  { fault: 'cut', at: 'primary', forMs: null },
]

export const SCENARIOS = {
  three: { plan: () => ({ hasOwnDisks: true }), play: (run) => underFaults(run, 24) },
  witness: { plan: () => ({ hasOwnDisks: true, copies: 2 }), play: (run) => underFaults(run, 24) },
  block: {
    plan: () => ({
      hasOwnDisks: true,
      copies: 2,
      settings: `${SYNCHRONOUS},withoutFollower=block`,
    }),
    play: (run) => underFaults(run, 8, blocksAlone),
  },
  async: { plan: () => ({ settings: 'failover=auto,sync=0' }), play: withoutSync },
} as const satisfies Record<string, Scenario>

async function underFaults(
  run: Run,
  count: number,
  first?: (run: Run) => Promise<void>,
): Promise<void> {
  const { site, clients, settings } = run
  await site.settled()
  clients.start([MIXED, MIXED, READER])
  await clients.untilWritten(HOSTS, 0)
  await first?.(run)
  const steps = settings.isShort ? SHORT_STEPS : chooseSteps(run.random, settings.runs ?? count)
  let slowestMs = 0
  try {
    for (const step of steps) {
      await disturb(run, step)
      slowestMs = Math.max(slowestMs, await clients.untilWritten(HOSTS, performance.now()))
    }
    await run.finishLossless()
  } finally {
    run.report(unorderedRegisters(clients.calls))
  }
  run.note('faults', steps.length)
  run.note('from the end of a fault until all hosts write, at most, in ms', slowestMs)
}

/** Every fault meets the primary, its follower and the primary again, before any is repeated. */
function chooseSteps(random: () => number, count: number): Step[] {
  const names = Object.keys(FAULTS) as FaultName[]
  const steps: Step[] = []
  while (steps.length < count) {
    const pairs = names.flatMap((fault) =>
      (['primary', random() < 0.7 ? 'follower' : 'third', 'primary'] as const).map((at) => ({
        ...{ fault, at, order: random() },
        forMs: random() < 0.5 ? FAULT_MS.long : Math.round(random() * FAULT_MS.short),
        promoteMs: random() < PROMOTE_SHARE ? Math.round(random() * 600) : undefined,
        second: random() < SECOND_FAULT_SHARE ? (random() < 0.5 ? 'kill' : 'pause') : undefined,
      })),
    ) satisfies Step[]
    steps.push(...pairs.sort((a, b) => a.order - b.order))
  }
  return steps.slice(0, count)
}

async function disturb(run: Run, { fault, at, forMs, promoteMs, second }: Step): Promise<void> {
  const { site, clients } = run
  const parts = await site.settled()
  const host = parts[at]
  const other = at === 'primary' ? parts.follower : parts.primary
  const promotion = promoteMs === undefined ? null : promote(run, parts)
  await delay(promoteMs ?? 0)
  run.progress(`${fault} at host${host}, the ${at}`)
  const heals = [await FAULTS[fault](site, host, other)]
  const sinceMs = performance.now()
  const others = HOSTS.filter((one) => one !== host)
  // A starved primary may have unlisted its follower just now. Then nobody may take over.
  if (forMs === null) await Promise.allSettled([clients.untilWritten(others, sinceMs, 10_000)])
  await delay((forMs ?? 0) / 2)
  if (second !== undefined) {
    run.progress(`and ${second} at host${other}`)
    heals.push(await FAULTS[second](site, other, host))
  }
  await delay((forMs ?? 0) / 2)
  const resumed = HOSTS.map((one) => clients.firstWrite(one, sinceMs)?.returnedAt)
  const times = resumed.map((atMs) => (atMs === undefined ? '-' : Math.round(atMs - sinceMs)))
  run.progress(`healing; the hosts have written again after ${times.join(', ')} ms`)
  for (const heal of heals) await heal()
  await promotion
}

/** A handover may be refused or fail under a fault. It must not harm the data. */
async function promote(run: Run, { follower, third }: Parts): Promise<void> {
  const { site } = run
  const host = site.copies.includes(third) && run.random() < 0.5 ? third : follower
  run.progress(`db:promote at host${host}`)
  try {
    await site.promote(host)
    run.progress('db:promote has succeeded')
    run.figures['handovers'] = Number(run.figures['handovers'] ?? 0) + 1
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    run.progress(`db:promote has failed: ${error.message}`)
  }
}

/** With `withoutFollower=block`, no write is acknowledged while the only follower is dead. */
async function blocksAlone(run: Run): Promise<void> {
  const { site, clients } = run
  const { follower } = await site.settled()
  run.progress(`kill at host${follower}, the only follower`)
  const heal = await FAULTS.kill(site, follower)
  const sinceMs = performance.now()
  await delay(FAULT_MS.long)
  const written = HOSTS.flatMap((host) => clients.firstWrite(host, sinceMs) ?? [])
  run.report(written.map((call) => `${describeCall(call)} has not waited for a follower`))
  await heal()
  await clients.untilWritten(HOSTS, performance.now())
}

/** Without `sync`, a primary that is cut off acknowledges writes until its lease ends. */
async function withoutSync(run: Run): Promise<void> {
  const { site, clients } = run
  const { primary, follower, third } = await site.settled()
  clients.start([INSERTER])
  await clients.untilWritten(HOSTS, 0)
  await delay(2_000)
  run.progress(`cut at host${primary}, the primary`)
  const heal = FAULTS.cut(site, primary)
  const cutMs = performance.now()
  const promisedMs = await lastPromise(run, [follower, third])
  run.note('writes resume after, in ms', await clients.untilWritten([follower, third], cutMs))
  // The old primary has time to acknowledge a write that it must not.
  await delay(3_000)
  const healedMs = performance.now()
  heal()
  await clients.untilWritten(HOSTS, performance.now())
  const lost = lostWrites(clients.calls, await run.finish())
  const takenMs = Math.min(
    ...[follower, third].map((host) => clients.firstWrite(host, cutMs)?.returnedAt ?? Infinity),
  )
  const late = clients.calls.filter(
    (call) =>
      isWrite(call) &&
      call.outcome === 'done' &&
      call.returnedAt > takenMs &&
      (lost.includes(call) || (call.host === primary && call.returnedAt < healedMs)),
  )
  run.report(late.map((call) => `${describeCall(call)} was acknowledged by a second writer`))
  const early = lost.filter(({ returnedAt }) => returnedAt < promisedMs)
  run.report(early.map((call) => `${describeCall(call)} is lost, and older than the lag shown`))
  const aside = await idsKeptAside(run)
  const gone = lost.filter(({ id }) => !aside.has(id))
  run.report(gone.map((call) => `${describeCall(call)} is lost, and not kept aside`))
  run.note('acknowledged writes that are only kept aside', lost.length)
  run.note(
    'the oldest of them came before the cut by, in ms',
    cutMs - (lost[0]?.returnedAt ?? cutMs),
  )
}

/**
 * Watches followers until one has taken over. Returns the time up to which it had all commits, by
 * the last lag that it has shown.
 */
function lastPromise({ site }: Run, hosts: readonly number[]): Promise<number> {
  const promised = new Map<number, number>()
  return eventually('a takeover', async () => {
    for (const host of hosts) {
      const askedMs = performance.now()
      const own = (await site.copiesAt(host)).find(({ type }) => type === 'local')
      if (own?.role === 'primary') return promised.get(host) ?? -Infinity
      if (own?.replication?.part === 'follower')
        promised.set(host, askedMs - (own.lagMs ?? Infinity))
    }
    throw new Error('all are followers')
  })
}

async function idsKeptAside({ site }: Run): Promise<Set<number>> {
  const ids = new Set<number>()
  for (const path of HOSTS.flatMap((host) => site.unmergedOf(host))) {
    const copy = join(site.folder, basename(path))
    for (const ending of ['', '.wal'])
      if (existsSync(path + ending)) copyFileSync(path + ending, copy + ending)
    const instance = await DuckDBInstance.create(copy)
    const connection = await instance.connect()
    for (const [id] of (await connection.runAndReadAll(KEPT_SQL)).getRows()) ids.add(Number(id))
    connection.closeSync()
    instance.closeSync()
  }
  return ids
}
