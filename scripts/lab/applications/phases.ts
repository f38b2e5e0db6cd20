/** Takes running applications through an overload, lagging replicas and a promotion. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Application } from './application.ts'
import type { Phase, Result } from './judge.ts'
import type { Site } from './site.ts'
import { type Instances, Visitors } from './visitors.ts'

const LAG_MS = 200
/** Nodes have this long to move reads after the load or the lag has changed. */
const SETTLE_MS = 5000
const RECOVERY_MS = 30_000

export interface Running {
  readonly application: Application
  readonly instances: Instances
}

export interface PhaseOptions {
  /** The time for which each application's share of reads is measured. */
  readonly forMs: number
  readonly printsStatements: boolean
}

export async function runPhases(
  site: Site,
  all: readonly Running[],
  options: PhaseOptions,
): Promise<Result[]> {
  const results = await measure(site, all, 'overload', options)
  // An ordinary replica replays a commit before the next request arrives, which hides stale reads.
  await site.setLag(LAG_MS)
  results.push(...(await measure(site, all, 'lag', { ...options, forMs: options.forMs / 3 })))
  await site.setLag(0)
  results.push(...(await promote(site, all)))
  results.push(...(await measure(site, all, 'new primary', options)))
  return results
}

/** Runs one application at a time, beside the site's own writes. */
async function measure(
  site: Site,
  all: readonly Running[],
  phase: Phase,
  { forMs, printsStatements }: PhaseOptions,
): Promise<Result[]> {
  const stop = new AbortController()
  const writing = site.writeUntil(stop.signal)
  await site.overloadPrimary()
  if (phase !== 'lag') await delay(SETTLE_MS)
  const results: Result[] = []
  for (const { application, instances } of all) {
    process.stderr.write(`${phase}: ${application.name}\n`)
    const visitors = new Visitors(instances)
    await site.resetCalls()
    const loginsBefore = await site.logins(application.name)
    for (const endMs = performance.now() + forMs; performance.now() < endMs;)
      await (phase === 'lag'
        ? visitors.exchangeWrites(() => delay(1.5 * LAG_MS))
        : visitors.round())
    const reads = { all: 0, atReplicas: 0 }
    for (const { query, atPrimary, atReplicas } of await site.calls(application.name)) {
      const isRead = application.readPattern.test(query)
      if (isRead) {
        reads.all += atPrimary + atReplicas
        reads.atReplicas += atReplicas
      }
      if (!printsStatements) continue
      const counts = `primary ${atPrimary}, replicas ${atReplicas}${isRead ? ', read' : ''}`
      process.stderr.write(`  ${counts}: ${query.replaceAll(/\s+/g, ' ')}\n`)
    }
    const { writes, missedWrites, errors } = visitors
    const serverLogins = (await site.logins(application.name)) - loginsBefore
    results.push({
      application: application.name,
      phase,
      reads,
      serverLogins,
      writes,
      missedWrites,
      errors,
    })
  }
  stop.abort()
  await writing
  return results
}

/** Replaces the primary under all applications. Each must then finish a round without an error. */
async function promote(site: Site, all: readonly Running[]): Promise<Result[]> {
  process.stderr.write('promotion\n')
  let promotedAtMs = Infinity
  const runs = all.map(async ({ application: { name }, instances }): Promise<Result> => {
    const visitors = new Visitors(instances)
    let hasRecovered = false
    while (!hasRecovered && performance.now() < promotedAtMs + RECOVERY_MS) {
      const isAfterPromotion = performance.now() > promotedAtMs
      hasRecovered = (await visitors.round()) && isAfterPromotion
    }
    const { writes, missedWrites, errors } = visitors
    for (const error of new Set(errors)) process.stderr.write(`  ${name}: ${error}\n`)
    const visits = { writes, missedWrites, errors }
    return { application: name, phase: 'promotion', reads: null, ...visits, hasRecovered }
  })
  await delay(SETTLE_MS)
  try {
    await site.promote()
  } finally {
    promotedAtMs = performance.now()
  }
  return await Promise.all(runs)
}
