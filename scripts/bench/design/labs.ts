/** The figures that come from the labs, where each node has a host of its own. */
import { measure as measureElections } from '../../lab/elect/main.ts'
import { measure as measureMembership } from '../../lab/membership.ts'
import { checkMachine } from '../../lab/ownership.ts'
import { type Figure, onlyHere, type Part } from './part.ts'

type Found = ReadonlyArray<{ readonly name: string; readonly value: number }>
/** `pattern` finds the figure among those of the lab. */
type Wanted = Omit<Figure, 'value' | 'peer'> & { readonly pattern: RegExp }

const progress = (text: string): void => void process.stderr.write(`  ${text}\n`)

function pick(
  wanted: readonly Wanted[],
  ours: Found,
  peer: string,
  theirs: Found | null,
): Figure[] {
  return wanted.map(({ pattern, ...figure }) => {
    const valueIn = (found: Found): number =>
      found.find(({ name }) => pattern.test(name))?.value ?? NaN
    return {
      ...figure,
      value: valueIn(ours),
      peer: theirs === null ? undefined : { name: peer, value: valueIn(theirs) },
    }
  })
}

function membership(
  nodes: number,
  runs: Readonly<Record<string, number>>,
  wanted: readonly Wanted[],
): Part {
  return async ({ checkout, hasPeers }) => {
    checkMachine(hasPeers ? ['serf'] : [])
    const steps = Object.entries(runs).map(([experiment, count]) => ({
      experiment,
      settings: { runs: count },
    }))
    const run = (system: 'mesh' | 'serf'): Promise<Found> =>
      measureMembership(system, [{ nodes, steps }], {
        settings: { runs: 1, seconds: 60, percent: 0, progress },
        limits: { rate: null, delayMs: null },
        ...{ logFolder: null, isDeployed: false, dataNodes: 0, checkout },
      })
    return pick(wanted, await run('mesh'), 'Serf', hasPeers ? await run('serf') : null)
  }
}

export const tenHosts = membership(10, { leave: 5, idle: 1 }, [
  { name: 'CPU of an idle node among 10, %', pattern: /CPU, mean/, target: 1 },
  { name: 'a change reaches all of 10, ms', pattern: /^leave/, target: 50 },
])

export const thirtyHosts = membership(30, { leave: 9 }, [
  { name: 'a change reaches all of 30, ms', pattern: /^leave/, target: 50 },
])

export const failures = membership(30, { cut: 3, 'kill-third': 3 }, [
  {
    name: 'all of 30 know of a host that is cut off, ms',
    pattern: /^host cut.*last.*median/,
    target: 5_000,
  },
  { name: 'all know that a third of 30 were killed, ms', pattern: /third.*median/, target: 5_000 },
])

export const elections = onlyHere(async ({ hasPeers }) => {
  checkMachine(hasPeers ? ['etcd'] : [])
  const settings = { runs: 9, seconds: 0, isShort: false, progress }
  const run = (system: 'mesh' | 'etcd'): Promise<Found> =>
    measureElections(system, { names: ['kill'], settings, logFolder: null })
  const wanted = { name: 'a new leader after a kill, ms', pattern: /median/, target: 500 }
  return pick([wanted], await run('mesh'), 'etcd', hasPeers ? await run('etcd') : null)
})
