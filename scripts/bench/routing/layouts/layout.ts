/** Generates the copies, entry nodes and clients of a deployment from a seed. */
import { createRandom, randomInteger } from '../../../../src/base/core/random.ts'

export interface CopyLayout {
  readonly cores: number
  /** A read takes this many times its CPU time here. */
  readonly slowness: number
  /** The share of the cores that other programs use. */
  readonly foreignRatio: number
  /** The time until a commit shows here. */
  readonly lagMs: number
}

export interface EntryLayout {
  /** The index of the copy beside this node; null at an application's host. */
  readonly home: number | null
  /** The round trip to each copy. */
  readonly distancesMs: readonly number[]
  readonly clients: number
}

export interface Layout {
  readonly seed: number
  /** The first copy is the primary. */
  readonly copies: readonly CopyLayout[]
  readonly entries: readonly EntryLayout[]
  /** The median CPU times of the statements; clients send each entry equally often. */
  readonly readsMs: readonly number[]
  /** The mean pause of a client between two reads. */
  readonly pauseMs: number
  /** False if the entry nodes list the servers, and no node reports their load. */
  readonly hasReports: boolean
  /** Whether a read at a replica must first ask the primary, and then wait for its commits. */
  readonly seesEveryCommit: boolean
  /** Whether the nodes get the CPU before the other work of their hosts. */
  readonly hasPriority: boolean
}

/** Bounds the time of a run. Layouts with short reads and many cores thus have little load. */
const READS_PER_MS_MAX = 1

export function layoutOf(seed: number): Layout {
  const random = createRandom(seed)
  const oneOf = <const T>(...all: T[]): T => all[randomInteger(random, all.length)] as T
  const [zones, regions, regionMs] = [oneOf(1, 2, 3), oneOf(1, 1, 2), oneOf(12, 30, 70)]
  const [usualCores, isUneven] = [oneOf(1, 2, 4, 8), oneOf(true, false)]
  const place = (): { zone: number; region: number } => ({
    zone: randomInteger(random, zones),
    region: randomInteger(random, regions),
  })
  const copies = Array.from({ length: oneOf(2, 2, 3, 3, 3, 4, 5, 6, 8, 12) }, (_, index) => ({
    ...place(),
    cores: isUneven ? oneOf(1, 2, 4, 8) : usualCores,
    slowness: isUneven ? oneOf(1, 1, 1.5, 3) : 1,
    foreignRatio: oneOf(0, 0, 0, 0, 0.3, 0.6, 0.9),
    lagMs: index === 0 ? 0 : oneOf(0, 0, 0, 0, 5, 20, 80),
  }))
  const shortMs = oneOf(0.5, 2, 5, 15, 50, 150)
  const readsMs = oneOf([1], [1, 2, 3], [1, 1, 1, 1, 10]).map((ratio) => ratio * shortMs)
  const meanMs = readsMs.reduce((sum, ms) => sum + ms) / readsMs.length
  const freeCores = copies.reduce(
    (sum, { cores, foreignRatio, slowness }) => sum + (cores * (1 - foreignRatio)) / slowness,
    0,
  )
  const loadRatio = oneOf(0.05, 0.2, 0.4, 0.6, 0.8, 1.2)
  const readsPerMs = Math.min(READS_PER_MS_MAX, (loadRatio * freeCores) / meanMs)
  const pauseMs = oneOf(1, 4, 16) * meanMs
  const [hasHomes, entryCount] = [oneOf(true, false), Math.min(copies.length, oneOf(1, 1, 2, 4))]
  const firstHome = randomInteger(random, copies.length)
  const entries = Array.from({ length: entryCount }, (_, index) => {
    const home = hasHomes ? (firstHome + index) % copies.length : null
    const here = copies[home ?? -1] ?? place()
    const distancesMs = copies.map(({ zone, region }, at) => {
      if (at === home) return 0
      if (region !== here.region) return regionMs + random()
      return zone === here.zone ? 0.2 + 0.2 * random() : 1 + 2 * random()
    })
    return { home, distancesMs, clients: Math.ceil((readsPerMs * (pauseMs + meanMs)) / entryCount) }
  })
  const hasReports = hasHomes || oneOf(true, false)
  const seesEveryCommit = random() < (hasHomes ? 0.25 : 0.75)
  const hasPriority = oneOf(true, false)
  return { seed, copies, entries, readsMs, pauseMs, hasReports, seesEveryCommit, hasPriority }
}
