/**
 * Removes what is too old. One sweep takes states off the list, and only the next, a day later,
 * deletes their objects: a restore may still be reading them, or the clock may have been ahead.
 * Sweeps may run beside uploads.
 */
import { nullIfDamaged, StoreError } from './archive-error.ts'
import { statesToKeep, type TimedState, UNTHINNED_MS } from './core/retention.ts'
import { type ArchivedHistory, keptNumbers, numberIn, type Retention } from './history.ts'

export const SWEEP_MS = 24 * 3_600_000

export interface SweepDeps {
  readonly keepMs: number
  readonly wallMs: () => number
  /** A full archive takes no state, so its expired states go at once. */
  readonly isFull?: boolean
}

/** Deletes nothing within a day of the last sweep, unless full. @throws MeshError ERR_ARCHIVE */
export async function sweep(
  history: ArchivedHistory,
  { keepMs, wallMs, isFull = false }: SweepDeps,
): Promise<void> {
  const written = await history.retention().catch(nullIfDamaged)
  const { numbers, newest } = await history.survey()
  if (newest === null) return
  const nowMs = Math.round(wallMs())
  const isSound = written !== null && written.sweptMs <= nowMs && written.allFrom <= newest.number
  const retention = isSound
    ? written
    : retentionOfAll(
        numbers.filter((one) => one <= newest.number),
        nowMs,
      )
  if (!isFull && nowMs - retention.sweptMs < SWEEP_MS) {
    if (!isSound) await history.writeRetention(retention)
    return
  }
  await deleteUnlisted(history, retention)
  const states: TimedState[] = []
  for (const number of keptNumbers(retention, newest.number)) {
    const manifest = await history.manifest(number).catch(nullIfDamaged)
    // A damaged state leaves the list, and must not hold up all sweeps.
    if (manifest === null) continue
    states.push({ number, wallMs: manifest.wallMs, gapSinceMs: manifest.gapSinceMs })
    const isRecent = Math.abs(nowMs - manifest.wallMs) < Math.min(keepMs, UNTHINNED_MS)
    if (isRecent && number >= retention.allFrom) break
  }
  // The drive may have gone meanwhile, so that all states only seemed to be missing.
  await history.manifest(newest.number)
  const kept = statesToKeep(states, nowMs, keepMs)
  const allFrom = kept.pop() ?? retention.allFrom
  const next = { sweptMs: Math.round(wallMs()), kept, allFrom }
  try {
    if (!isFull) return await history.writeRetention(next)
  } catch (error) {
    // Some full servers only refuse. Any other failure must not cost states their day of grace.
    if (!(error instanceof StoreError) || error.kind === 'failed') throw error
  }
  await deleteUnlisted(history, next)
  await history.writeRetention(next)
}

/** Lists all stored states, in place of a list that is lost or was made with a clock ahead. */
function retentionOfAll(numbers: readonly number[], sweptMs: number): Retention {
  const start = numbers.findLastIndex((number, index) => numbers[index - 1] !== number - 1)
  return { sweptMs, kept: numbers.slice(0, start), allFrom: numbers[start] ?? 1 }
}

/** A block is needed exactly if the first kept state since its upload has it (history.ts). */
async function deleteUnlisted(
  history: ArchivedHistory,
  { kept, allFrom }: Retention,
): Promise<void> {
  // States go before their blocks, so that each stored state is whole.
  for await (const name of history.list('states'))
    if (numberIn(name) < allFrom && !kept.includes(numberIn(name)))
      await history.delete('states', name)
  const numbers = [...kept, allFrom]
  let held: { readonly number: number; readonly names: ReadonlySet<string> | null } | undefined
  for await (const name of history.list('blocks')) {
    const firstState = numberIn(name)
    if (firstState > allFrom) break
    const number = numbers.find((one) => one >= firstState)
    if (number === undefined) continue
    if (held?.number !== number)
      held = { number, names: await namesOf(history, number).catch(nullIfDamaged) }
    if (held.names?.has(name) === false) await history.delete('blocks', name)
  }
}

async function namesOf(history: ArchivedHistory, number: number): Promise<Set<string>> {
  return new Set((await history.contents(await history.manifest(number))).names.values())
}
