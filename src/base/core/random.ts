/**
 * Randomness as an argument: a machine draws only from the `Random` that it was given, so the same
 * seed replays a run exactly.
 */

/** Uniform in [0, 1). */
export type Random = () => number

/**
 * sfc32 (Chris Doty-Humphrey, PractRand): small and fast, good enough for shuffles and delays,
 * unfit for secrets.
 */
export function createRandom(seed: number): Random {
  let a = seed | 0
  let b = 0x9e3779b9 | 0
  let c = 0x243f6a88 | 0
  let counter = 1
  const next = (): number => {
    const t = (((a + b) | 0) + counter) | 0
    counter = (counter + 1) | 0
    a = b ^ (b >>> 9)
    b = (c + (c << 3)) | 0
    c = (c << 21) | (c >>> 11)
    c = (c + t) | 0
    return (t >>> 0) / 4294967296
  }
  for (let i = 0; i < 12; i++) next()
  return next
}

/** An integer in [0, bound). */
export function randomInteger(random: Random, bound: number): number {
  return Math.floor(random() * bound)
}

/** Shuffles in place (Fisher–Yates) and returns the same array. */
export function shuffle<T>(random: Random, items: T[]): T[] {
  for (let i = items.length - 1; i > 0; i--) {
    const j = randomInteger(random, i + 1)
    const held = items[i] as T
    items[i] = items[j] as T
    items[j] = held
  }
  return items
}

/** Varies a delay by up to a quarter either way, so that nodes do not act at the same moment. */
export function jittered(random: Random, delayMs: number): number {
  return delayMs * (0.75 + 0.5 * random())
}
