/** Finds states whose blocks can be read, so that an error can name a moment that works. */
import { basename } from 'node:path'
import { inParallel } from '../../base/in-parallel.ts'
import { DamagedObject } from './archive-error.ts'
import { type ArchivedHistory, type Manifest, numberIn, OBJECTS_AT_ONCE } from './history.ts'

/**
 * Returns the first of the states that is whole. It is fastest with falling numbers.
 * @param blocksMax how many of a state's blocks to read, the newest first
 */
export async function firstWhole(
  history: ArchivedHistory,
  numbers: readonly number[],
  blocksMax = Infinity,
): Promise<Manifest | null> {
  const sound = new Set<string>()
  let broken = { from: 0, to: 0 }
  for (const number of numbers) {
    if (broken.from <= number && number <= broken.to) continue
    try {
      const manifest = await history.manifest(number)
      const names = [...(await history.contents(manifest)).names.values()].sort().reverse()
      await inParallel(names.slice(0, blocksMax), OBJECTS_AT_ONCE, async (name) => {
        if (!sound.has(name)) await history.block(name)
        sound.add(name)
      })
      return manifest
    } catch (error) {
      if (!(error instanceof DamagedObject)) throw error
      // Every state since the one that a block is named after needs that block too.
      broken = { from: numberIn(basename(String(error.details['object']))), to: number }
    }
  }
  return null
}

/** The states after a number, in a good order for `firstWhole`: a few near ones, then falling. */
export function laterThan(number: number, numbers: readonly number[]): number[] {
  const later = numbers.filter((one) => one > number)
  return [...later.slice(0, 8), ...later.slice(8).reverse()]
}
