/** Plain balancers, which choose among the copies that the product's rule allows. */
import { randomInteger } from '../../../../src/base/core/random.ts'
import { FIRST_FORWARD_MS } from '../../../../src/queries/routing/core/record/host-costs.ts'
import { isPressed, type Entry, type Host, type Policy } from './run.ts'

export const PLAIN_POLICIES: Readonly<Record<string, Policy>> = {
  'stay at home': (entry) => (_sql, medianMs) => ({
    at: lowestOf(allowed(entry, medianMs), entry.distancesMs)[0] as number,
  }),
  'round robin': (entry) => {
    let turn = 0
    return (_sql, medianMs) => {
      const copies = allowed(entry, medianMs)
      return { at: copies[turn++ % copies.length] as number }
    }
  },
  'least connections': (entry) => (_sql, medianMs) => {
    const copies = lowestOf(allowed(entry, medianMs), entry.inFlight)
    return { at: copies[randomInteger(entry.random, copies.length)] as number }
  },
}

/**
 * A healthy local copy without a queue answers, and an overloaded copy yields to healthy ones. Very
 * short reads stay, since forwarding them costs a real host more than answering them.
 */
function allowed({ layout, hosts, home, inFlight }: Entry, medianMs: number): readonly number[] {
  if (home !== null && medianMs * (hosts[home]?.slowness ?? 1) <= FIRST_FORWARD_MS) return [home]
  const all = hosts.map((_, at) => at)
  const healthy = all.filter((at) => !layout.hasReports || hosts[at]?.monitor.overloaded === false)
  if (home === null) return healthy.length > 0 ? healthy : all
  const hasQueue = (inFlight[home] ?? 0) >= (hosts[home]?.cores ?? 0)
  if (healthy.length === 0) return hasQueue ? all : [home]
  const others = healthy.filter((at) => at !== home)
  if (isPressed(hosts[home] as Host) && others.length > 0) return others
  return hasQueue ? healthy : [home]
}

function lowestOf(copies: readonly number[], figures: readonly number[]): number[] {
  const lowest = Math.min(...copies.map((at) => figures[at] as number))
  return copies.filter((at) => figures[at] === lowest)
}
