/**
 * Fits the day's load to the machine. All servers share its processors, and once those are
 * saturated, replicas lag without a fault and the node rightly keeps reads at the primary.
 */
import type { TestServer } from '../../../test/support/processes/postgres.ts'

const WORK = 'SELECT count(md5(n::text)) FROM generate_series(1, 400000) AS n'
/** Two cores that each do the work in this time are half busy with the short day. */
const USUAL_MS = 350
const ROUNDS = 3
const SLOWNESS_MAX = 6

/** Returns how many times slower this machine is than two such cores, in steps of a half. */
export async function measureSlowness(server: TestServer): Promise<number> {
  const startMs = performance.now()
  for (let round = 0; round < ROUNDS; round++)
    await Promise.all([WORK, WORK].map((sql) => server.sql(sql)))
  const ratio = (performance.now() - startMs) / ROUNDS / USUAL_MS
  return Math.min(SLOWNESS_MAX, Math.max(1, Math.round(2 * ratio) / 2))
}
