/**
 * How a member's work grows with the mesh: its traffic and its calls into the machine in an idle
 * minute, and then the time until all know of a crash.
 */
import { createMesh } from '../configurations.ts'
import type { Experiment, Finding } from '../experiment.ts'
import { rounded, type Figures } from '../statistics.ts'

const SIZES = [100, 200, 500, 1000, 2000]
/** Members that start as joined still pass their own records around for a while. */
const SETTLE_MS = 30_000
const IDLE_SECONDS = 60

function measure(nodes: number, seed: number): Figures {
  const mesh = createMesh({ nodes, seed, safety: false, onEvent: () => {} })
  mesh.startJoined()
  mesh.runFor(SETTLE_MS)
  const before = { ...mesh.totals }
  mesh.runFor(IDLE_SECONDS * 1000)
  const rate = (key: keyof typeof before): number =>
    (mesh.totals[key] - before[key]) / IDLE_SECONDS / nodes
  const idle = {
    [`bytes${nodes}`]: rounded(rate('bytes'), 0),
    [`steps${nodes}`]: rounded(rate('steps'), 1),
  }
  const [victim = 0] = mesh.choose(1)
  mesh.crash(victim)
  const survivors = mesh.running()
  const knownMs = mesh.runUntil(
    () => survivors.every((of) => mesh.stateOf(of, victim) === 'failed'),
    { withinMs: 300_000, everyMs: 10, what: 'failed everywhere' },
  )
  return { ...idle, [`crashMs${nodes}`]: rounded(knownMs, 0) }
}

export const growth: Experiment = {
  summary: 'traffic and work of an idle member, and the time until all know of a crash, over sizes',
  nodes: 2000,
  quickNodes: null,
  run: ({ nodes, seed, progress }) => {
    const figures: Figures = {}
    for (const size of SIZES.filter((one) => one <= nodes)) {
      progress(`${size} nodes`)
      Object.assign(figures, measure(size, seed))
    }
    return figures
  },
  findings: (medians, nodes) => {
    const sizes = SIZES.filter((size) => size <= nodes)
    const finding = (figure: string, name: string, unit: string): Finding => ({
      figure: `${figure}, N = ${sizes.join(', ')}`,
      target: '',
      published: '',
      baseline: '',
      ours: `${sizes.map((size) => medians[`${name}${size}`]).join(' / ')}${unit}`,
      isMet: null,
    })
    return [
      finding('Datagrams that an idle member sends', 'bytes', ' B/s'),
      finding('Calls into its machine a second', 'steps', ''),
      finding('Until all know of a crash', 'crashMs', ' ms'),
    ]
  },
}
