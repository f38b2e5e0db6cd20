/**
 * Overloaded members that stall repeatedly. Detecting hung processes ends suspicions early, so the
 * same run without it shows whether it fails members that are merely busy.
 */
import { ALL_FEATURES } from '../../../src/mesh/membership/core/features.ts'
import { createRandom } from '../../../src/base/core/random.ts'
import { CONFIGURATIONS, createMesh } from '../configurations.ts'
import type { Experiment, ExperimentInput } from '../experiment.ts'

const SETTLED_MS = 20_000
/** Time before the first stall, in which the other members learn of the overload. */
const KNOWN_MS = 30_000
const STALLS_MS = 60_000
/** Mean lengths of the stalls, which are exponentially distributed. */
const MEAN_STALLS_MS = [300, 1000, 2000]

function failures(
  { nodes, seed, gossipsub }: ExperimentInput,
  { hangs, meanMs }: { readonly hangs: boolean; readonly meanMs: number },
): number {
  let count = 0
  const random = createRandom(seed)
  const mesh = createMesh({
    nodes,
    seed,
    configuration: { ...CONFIGURATIONS.ours, features: { ...ALL_FEATURES, hangs } },
    ...(gossipsub ? {} : { gossipsub: null }),
    onEvent: (_node, { type }) => {
      if (type === 'member-failed') count++
    },
  })
  const timeMs = (): number => -Math.log(1 - random()) * meanMs
  const stall = (index: number): void => {
    const forMs = timeMs()
    mesh.pause(index, forMs)
    mesh.at(forMs + timeMs(), () => {
      stall(index)
    })
  }
  mesh.startJoined()
  mesh.runFor(SETTLED_MS)
  const busy = mesh.choose(Math.ceil(nodes / 4))
  for (const index of busy) mesh.overload(index)
  mesh.runFor(KNOWN_MS)
  for (const index of busy) stall(index)
  mesh.runFor(STALLS_MS)
  return count
}

export const overload: Experiment = {
  summary:
    'a quarter of all is overloaded and stalls again and again: false failures by mean stall, with and without verdicts on hung processes',
  nodes: 60,
  quickNodes: null,
  run: (input) =>
    Object.fromEntries(
      MEAN_STALLS_MS.flatMap((meanMs) => [
        [`stall${meanMs}FalseFailures`, failures(input, { hangs: true, meanMs })],
        [`stall${meanMs}WithoutVerdicts`, failures(input, { hangs: false, meanMs })],
      ]),
    ),
}
