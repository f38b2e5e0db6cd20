/** The scenario `black-hole`: the synchronous follower loses its large packets. */
import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from '../copies/site.ts'
import { median, worst } from '../figures.ts'
import type { LabNetwork } from '../network.ts'
import { FAULTS, pathsFrom, pathsTo } from './faults.ts'
import { unorderedRegisters } from './judge.ts'
import type { Run, Scenario } from './run.ts'
import { MIXED, READER } from './scenarios.ts'
import { longestPauseMs, untilFollowed } from './sick.ts'
import { HOSTS, type Parts } from './voting-hosts.ts'

const KEPT_BYTES = 1_400
/** Outlasts the lease. */
const FAULT_MS = 9_000
const PAUSE_MS_MAX = 6_000
/** Bulk inserts fill packets. */
const BULK = { weights: { bulk: 1 }, pauseMs: 500 }
const LOSSES = {
  'large packets': ({ follower }: Parts) => [
    [...pathsFrom(follower), ...pathsTo(follower)],
    KEPT_BYTES,
  ],
  'large incoming packets': ({ follower }: Parts) => [pathsTo(follower), KEPT_BYTES],
  'large outgoing packets': ({ follower }: Parts) => [pathsFrom(follower), KEPT_BYTES],
  'all packets of the primary': ({ primary, follower }: Parts) => [[[primary, follower]], 0],
} satisfies Record<string, (parts: Parts) => Parameters<LabNetwork['cutPaths']>>
/** A follower that leads the group can also keep its primary from the writer's record. */
const TURNS = Object.entries(LOSSES).flatMap(([loss, cutOf]) =>
  [true, false].map((leads) => ({ leads, loss, cutOf })),
)

export const BLACK_HOLE: Scenario = { plan: () => ({}), play }

async function play(run: Run): Promise<void> {
  const { site, clients, settings } = run
  const pauses: number[] = []
  await untilFollowed(site)
  clients.start([MIXED, BULK, READER])
  for (const { leads, loss, cutOf } of TURNS.slice(settings.from - 1).slice(0, settings.runs)) {
    const parts = await arrange(run, leads)
    const { primary, follower, third } = parts
    await clients.untilWritten(HOSTS, performance.now())
    const label = `host${follower} ${leads ? 'leads' : 'follows'}, and loses ${loss}`
    const [loggedLength, sinceMs] = [site.logOf(follower).length, performance.now()]
    run.progress(label)
    site.network.cutPaths(...cutOf(parts))
    await delay(FAULT_MS)
    site.network.cut([])
    await clients.untilWritten(HOSTS, performance.now())
    pauses.push(worst([primary, third].map((one) => longestPauseMs(clients.calls, one, sinceMs))))
    run.progress(`writes paused ${Math.round(pauses.at(-1) as number)} ms`)
    if (site.logOf(follower).slice(loggedLength).includes('has taken over the writes'))
      run.violations.push(`${label}: the sick follower has taken over`)
  }
  await run.finishLossless()
  run.report(unorderedRegisters(clients.calls))
  run.note('writes pause at the healthy hosts, median in ms', median(pauses))
  run.note('the same, worst', worst(pauses), PAUSE_MS_MAX)
}

/** Changes the roles until the synchronous follower leads the group, or does not. */
async function arrange(run: Run, leads: boolean): Promise<Parts> {
  const { site } = run
  for (let tries = 0; ; tries++) {
    const parts = await untilFollowed(site)
    const leader = await eventually('a leader', () => site.leader())
    if ((leader === parts.follower) === leads || tries === HOSTS.length * 2) return parts
    if (leader === parts.primary) await site.promote(parts.follower)
    else {
      const heal = await FAULTS.kill(site, parts.follower)
      await eventually('another follower', async () => {
        const listed = (await site.ownCopyAt(parts.primary))?.takeover?.synchronousFollower
        if (listed !== `host${parts.third}`) throw new Error(`${listed} is listed`)
      })
      await heal()
    }
  }
}
