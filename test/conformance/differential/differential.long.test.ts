/** The short form of `npm run lab -- differential`: fixed seeds, without the known gaps. */
import { beforeAll, describe, expect, it } from 'vitest'
import { postgresBin } from '../../support/processes/postgres.ts'
import { Cluster } from './cluster.ts'
import { FORMS } from './forms.ts'
import { KNOWN_GAPS } from './known-gaps.ts'
import { generatePlay, losesReplica, ROUND_SEEDS } from './transactions/plays.ts'

const seeds = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1)
const options = { leftOut: new Set(Object.keys(KNOWN_GAPS)), shrinks: true }

describe.skipIf(postgresBin === null)('nodes in front of PostgreSQL', () => {
  let cluster: Cluster

  beforeAll(async () => {
    cluster = await Cluster.start()
    return () => cluster.stop()
  })

  it.each(seeds(60))('answer as the primary does, seed %i', async (seed) => {
    const finding = await FORMS.answers(cluster, seed, options)
    expect(finding, finding?.report).toBeNull()
  })

  it.each(seeds(20))('keep a transaction as they told its client, seed %i', async (seed) => {
    const finding = await FORMS.faults(cluster, seed, options)
    expect(finding, finding?.report).toBeNull()
  })

  // Three rounds take each scene to each node. The replica is lost only in the last.
  const plays = seeds(3 * ROUND_SEEDS)
    .filter((seed) => seed > 2 * ROUND_SEEDS || !losesReplica(seed))
    .map((seed) => [seed, generatePlay(seed).title] as const)

  it.each(plays)('begin a transaction at the replica, seed %i: %s', async (seed) => {
    const finding = await FORMS.transactions(cluster, seed, options)
    expect(finding, finding?.report).toBeNull()
  })
})
