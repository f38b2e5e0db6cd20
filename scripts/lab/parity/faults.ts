/** The faults of a day. They strike only replicas. */
import { setTimeout as delay } from 'node:timers/promises'
import { Chance } from '../../../test/conformance/differential/chance.ts'
import { Connection } from '../../../test/conformance/differential/connection.ts'
import type { TestServer } from '../../../test/support/processes/postgres.ts'
import { processesIn, signalAll } from '../postgres/folder.ts'
import type { DayClock } from './clock.ts'
import { type FaultPeriod, REPLICAS } from './events.ts'
import type { Form } from './forms.ts'
import type { Replica, Site } from './site.ts'

const STALL_MS = 4000
const RESTART_MS = 1000
const FIRST_FAULT_MS = 2000

export interface Fault {
  readonly kind: string
  readonly forMs: number
  /** Resolves when the fault is over. */
  readonly strike: (replica: Replica, forMs: number, site: Site) => Promise<void>
}

export interface PlannedFault extends Fault {
  readonly atMs: number
  readonly replica: number
}

async function pauseReplay({ server }: Replica, forMs: number): Promise<void> {
  await server.sql('SELECT pg_wal_replay_pause()')
  await delay(forMs)
  await server.sql('SELECT pg_wal_replay_resume()')
}

async function delayApply({ server }: Replica, forMs: number): Promise<void> {
  await setApplyDelay(server, forMs / 2)
  await delay(forMs)
  await setApplyDelay(server, 0)
}

async function setApplyDelay(server: TestServer, delayMs: number): Promise<void> {
  await server.sql(`ALTER SYSTEM SET recovery_min_apply_delay = ${delayMs}`)
  await server.sql('SELECT pg_reload_conf()')
}

async function stall({ server }: Replica, forMs: number): Promise<void> {
  signalAll(processesIn(server.data), 'SIGSTOP')
  await delay(forMs)
  signalAll(processesIn(server.data), 'SIGCONT')
}

const restart = (mode: 'fast' | 'immediate'): Fault => ({
  kind: `${mode} restart`,
  forMs: RESTART_MS,
  strike: async ({ server }) => {
    await server.stop(mode)
    await server.start()
  },
})

/**
 * Holds a snapshot directly at the replica, which stops replay until the server cancels the read.
 * So each day has a recovery conflict, even if the node keeps its own long reads away.
 */
async function conflict({ server }: Replica, _forMs: number, { primary }: Site): Promise<void> {
  const analyst = await Connection.open(server.port, 'postgres')
  await analyst.rows('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT n FROM ticks')
  const cancelled = analyst.query('SELECT pg_sleep(40)')
  await primary.sql('UPDATE ticks SET n = n + 1')
  await primary.sql('VACUUM ticks')
  // An older transaction can keep VACUUM from removing the row. This lock conflicts in any case.
  await primary.sql('TRUNCATE ticks')
  await cancelled
  analyst.drop()
}

/** Plans each fault once. Those that end reads come last, so that long ones meet a conflict. */
export function planFaults(seed: number, form: Form): PlannedFault[] {
  const chance = new Chance(seed)
  const [blocked, other] = chance.some(REPLICAS, 2) as [number, number]
  const spread = (
    faults: Fault[],
    fromMs: number,
    toMs: number,
    replicas: readonly number[],
  ): PlannedFault[] => {
    const gapMs = faults.reduce((ms, { forMs }) => ms - forMs, toMs - fromMs) / faults.length
    let nextMs = fromMs
    return chance.some(faults, faults.length).map((fault) => {
      const atMs = nextMs + chance.between(0, gapMs / 2)
      nextMs += fault.forMs + gapMs
      return { ...fault, atMs, replica: chance.pick(replicas) }
    })
  }
  const early: Fault[] = [
    { kind: 'paused replay', forMs: form.lagMs, strike: pauseReplay },
    { kind: 'apply delay', forMs: form.lagMs, strike: delayApply },
    { kind: 'stall', forMs: STALL_MS, strike: stall },
  ]
  const late: Fault[] = [
    { kind: 'vanish', forMs: form.vanishMs, strike: ({ link }, forMs) => link.silence(forMs) },
    restart('fast'),
    restart('immediate'),
  ]
  const lateMs = form.dayMs * 0.6
  return [
    {
      kind: 'conflict',
      forMs: form.conflictMs,
      strike: conflict,
      atMs: FIRST_FAULT_MS,
      replica: blocked,
    },
    ...spread(early, 2 * FIRST_FAULT_MS, lateMs, [other]),
    ...spread(late, lateMs, form.dayMs, REPLICAS),
  ]
}

/** A replica has one fault at a time, so a slow recovery postpones its next one. */
export async function runFaults(
  site: Site,
  plan: readonly PlannedFault[],
  clock: DayClock,
): Promise<FaultPeriod[]> {
  const periods: FaultPeriod[] = []
  await Promise.all(
    site.replicas.map(async (replica, index) => {
      for (const { kind, atMs, forMs, strike } of plan.filter((one) => one.replica === index)) {
        await clock.until(atMs)
        const fromMs = clock.nowMs
        await strike(replica, forMs, site)
        await site.untilCaughtUp(replica)
        periods.push({ kind, replica: index, fromMs, toMs: clock.nowMs })
      }
    }),
  )
  return periods.sort((a, b) => a.fromMs - b.fromMs)
}
