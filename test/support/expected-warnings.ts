/** Fails the tests of a guide on each warning of a node that they do not expect. */
import { afterAll, expect } from 'vitest'
import { recordWarnings } from './processes/warnings.ts'

/** The other tests keep the machine busy, and may stall a node for seconds. */
const OF_A_BUSY_MACHINE = [
  /^this node stalled for at least/,
  /^overloaded|^slow query|more slow queries|has not opened yet/,
  /^alert \w+: .*(?:CPU|memory|disk|slow|event loop|round trip|latency)/i,
  /suspect|does not answer pings|is degraded|is slow/,
  /^The copy of .* (?:is overloaded|answers slowly|keeps reads waiting|does not respond)/,
  /unless a busy host|is no longer the synchronous follower|^Writes to \w+ wait|has no leader/,
]

/** For the guides that kill or stop a node with a primary. */
export const OF_A_KILLED_NODE = [
  /failed, as seen by|^alert fired|has taken over|lost its writes|expected members and needs/,
  /^no (?:seed|remembered member) answered|^The writes of \w+ (?:stay here|did not return)/,
  /is not followed|may have commits that the new primary lacks|ends within a commit/,
  /^Closed connections of PostgreSQL clients|hands the writes of|^seed .* is not reachable/,
  // A node that has just started does not know yet that the caller is a member.
  /^Refused inbound connections: 1 whose handshake was not finished/,
]

/** Call it at the top of a test file. */
export function expectOnlyWarnings(...expected: readonly RegExp[]): void {
  const takeWarnings = recordWarnings()
  // Hooks run in reverse order, so this one comes after the file's own clean-up.
  afterAll(() => {
    const patterns = [...expected, ...OF_A_BUSY_MACHINE]
    expect(takeWarnings().filter((text) => !patterns.some((one) => one.test(text)))).toEqual([])
  })
}
