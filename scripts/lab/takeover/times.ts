/** The scenarios that measure how long a takeover and a synchronous commit take. */
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { collect } from '../../../test/support/collect.ts'
import { createFile, eventually } from '../copies/site.ts'
import { median, worst } from '../figures.ts'
import { type Habit, type Kind, SCHEMA } from './clients.ts'
import { FAULTS } from './faults.ts'
import { describeCall } from './judge.ts'
import type { Run, Scenario } from './run.ts'
import { INSERTER } from './scenarios.ts'
import { DATABASE, HOSTS } from './voting-hosts.ts'

const READ_KINDS = ['eventual-read', 'node-read', 'read'] as const satisfies Kind[]
const READERS = READ_KINDS.map((kind): Habit => ({ weights: { [kind]: 1 }, pauseMs: 200 }))
const CALM_MS = 1_000
const COMMITS_A_TURN = 250

export const TIMES = {
  kill: { plan: () => ({}), play: (run) => takeovers(run, 'kill', 50, 1_000) },
  cut: { plan: () => ({}), play: (run) => takeovers(run, 'cut', 20, 3_000) },
  pause: { plan: () => ({}), play: (run) => takeovers(run, 'pause', 20, Infinity) },
  commit: {
    plan: async (folder) => {
      const path = join(folder, 'plain.duckdb')
      await createFile(path, SCHEMA)
      return { copies: 2, flags: ['--db', `plain=${path},role=primary`] }
    },
    play: commits,
  },
} as const satisfies Record<string, Scenario>

/** In every second run the primary leads the coordination group, too. */
async function takeovers(
  run: Run,
  fault: 'kill' | 'cut' | 'pause',
  count: number,
  targetMs: number,
): Promise<void> {
  const { site, clients, settings } = run
  const times = { leads: [] as number[], follows: [] as number[] }
  const longest = new Map<Kind, number[]>()
  await site.settled()
  clients.start([INSERTER, ...READERS])
  for (let turn = 0; turn < (settings.runs ?? (settings.isShort ? 2 : count)); turn++) {
    await arrange(run, turn % 2 === 0)
    await clients.untilWritten(HOSTS, performance.now())
    await delay(CALM_MS * (1 + run.random()))
    const { primary, follower, third } = await site.settled()
    const part =
      (await eventually('a leader', () => site.leader())) === primary ? 'leads' : 'follows'
    const startedMs = performance.now()
    const heal = await FAULTS[fault](site, primary)
    const sinceMs = performance.now()
    // A cut begins at the end of its command, and a kill at the start of the wait for the exit.
    const extraMs = fault === 'kill' ? sinceMs - startedMs : 0
    const tookMs = extraMs + (await clients.untilWritten([follower, third], sinceMs))
    times[part].push(tookMs)
    run.progress(`${fault} at host${primary}, which ${part}: ${Math.round(tookMs)} ms`)
    await delay(CALM_MS)
    const met = clients.calls.filter((call) => call.host !== primary && call.returnedAt > startedMs)
    for (const [kind, calls] of Map.groupBy(met, (call) => call.kind)) {
      const spans = calls.map(
        (call) => Math.min(call.returnedAt, performance.now()) - call.calledAt,
      )
      longest.set(kind, [...(longest.get(kind) ?? []), worst(spans)])
    }
    const failed = met.filter(({ kind, error }) => kind !== 'insert' && error !== null)
    run.report(failed.map((call) => `${describeCall(call)} has failed during a takeover`))
    await heal()
  }
  await run.finishLossless()
  const all = [...times.leads, ...times.follows]
  run.note('writes resume at both other hosts, median in ms', median(all), targetMs)
  run.note('the same, worst', worst(all))
  run.note('median while the primary leads the group', median(times.leads), targetMs)
  run.note('median while it does not', median(times.follows), targetMs)
  for (const [kind, spans] of longest)
    run.note(`the longest ${kind} at the other hosts, median in ms`, median(spans))
}

async function arrange({ site }: Run, isLeading: boolean): Promise<void> {
  const { primary, follower } = await site.settled()
  const leader = await eventually('a leader', () => site.leader())
  if ((leader === primary) !== isLeading) await site.promote(isLeading ? leader : follower)
}

/** One client commits single rows, in turns to the followed database and to a plain one. */
async function commits(run: Run): Promise<void> {
  const { site, settings } = run
  const { primary, follower } = await site.settled()
  const client = await site.node(primary).client()
  const times = { [DATABASE]: [] as number[], plain: [] as number[] }
  const count = settings.runs ?? (settings.isShort ? COMMITS_A_TURN : 3_000)
  // The first turn warms up.
  for (let done = -COMMITS_A_TURN; done < count; done += COMMITS_A_TURN)
    for (const [database, own] of Object.entries(times)) {
      for (let id = 0; id < COMMITS_A_TURN; id++) {
        const startedMs = performance.now()
        await collect(
          (await client.query(`INSERT INTO ledger VALUES (${id})`, { database })).rows(),
        )
        if (done >= 0) own.push(performance.now() - startedMs)
      }
      // The follower's last state must not slow the other database down.
      await delay(500)
    }
  const copies = await site.copiesAt(primary)
  const roundTripMs = copies.find(({ name }) => name === `host${follower}`)?.latencyMs ?? 0
  run.note('round trip, in ms', roundTripMs)
  const mean = (values: number[]): number => values.reduce((a, b) => a + b) / values.length
  for (const [name, of] of Object.entries({ median, mean })) {
    const [synchronous, plain] = [of(times[DATABASE]), of(times.plain)]
    run.note(`plain commit, ${name} in ms`, plain)
    run.note(`synchronous commit, ${name} in ms`, synchronous)
    run.note(`without the round trip, ${name} × plain`, (synchronous - roundTripMs) / plain, 3)
  }
  run.note('synchronous commit, worst in ms', worst(times[DATABASE]))
}
