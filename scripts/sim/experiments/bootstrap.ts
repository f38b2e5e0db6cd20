/** A cold start: all nodes at once, one seed, until all see all. */
import { createMesh } from '../configurations.ts'
import type { Experiment } from '../experiment.ts'
import { rounded } from '../statistics.ts'

export const bootstrap: Experiment = {
  summary: 'cold start with one seed: simulated seconds until all see all (Rapid)',
  nodes: 2000,
  quickNodes: 200,
  run: ({ nodes, seed, gossipsub, progress }) => {
    const mesh = createMesh({
      nodes,
      seed,
      safety: false,
      onEvent: () => {},
      ...(gossipsub ? {} : { gossipsub: null }),
    })
    mesh.startAll(1000)
    mesh.runFor(1000)
    mesh.runUntil(
      () => {
        const seen = mesh.running().reduce((sum, index) => sum + mesh.machine(index).aliveCount, 0)
        progress(
          `${rounded(mesh.nowMs / 1000)} s: ${rounded((100 * seen) / nodes / (nodes - 1), 3)} % of all pairs`,
        )
        return mesh.running().length === nodes && mesh.isConverged()
      },
      { withinMs: 600_000, everyMs: 250, what: 'the bootstrap' },
    )
    return { seconds: rounded(mesh.nowMs / 1000) }
  },
  findings: ({ seconds = NaN }, nodes) => [
    {
      figure: `Cold start, one seed, N = ${nodes}: all see all`,
      target: 'under 41 s at N = 2,000',
      published: 'Rapid: 2–5.8 times faster than memberlist and ZooKeeper',
      baseline: '',
      ours: `${seconds} s`,
      // A smaller mesh can miss the target, but cannot meet it.
      isMet: nodes < 2000 && seconds < 41 ? null : seconds < 41,
    },
  ],
}
