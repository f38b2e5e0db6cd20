/**
 * Removes what is too old. One sweep takes states off the list, and only the next, a day later,
 * deletes their objects: a restore may still be reading them. Sweeps may run beside uploads.
 */
import { nullIfDamaged } from './archive-error.ts'
import { statesToKeep, type TimedState, UNTHINNED_MS } from './core/retention.ts'
import { type ArchivedHistory, keptNumbers, numberIn, type Retention } from './history.ts'

export const SWEEP_MS = 24 * 3_600_000

/** Does nothing within a day of the last sweep. @throws MeshError ERR_ARCHIVE */
export async function sweep(
  history: ArchivedHistory,
  { keepMs, wallMs }: { readonly keepMs: number; readonly wallMs: () => number },
): Promise<void> {
  const retention = await history.retention()
  const nowMs = wallMs()
  if (nowMs - retention.sweptMs < SWEEP_MS) return
  await deleteUnlisted(history, retention)
  const states: TimedState[] = []
  const { number: newest } = await history.head()
  for (const number of keptNumbers(retention, newest)) {
    const reading = history.manifest(number)
    const manifest = await (number < newest ? reading.catch(nullIfDamaged) : reading)
    // A damaged state leaves the list, and must not hold up all sweeps.
    if (manifest === null) continue
    states.push({ number, wallMs: manifest.wallMs, gapSinceMs: manifest.gapSinceMs })
    const isRecent = nowMs - manifest.wallMs < Math.min(keepMs, UNTHINNED_MS)
    if (isRecent && number >= retention.allFrom) break
  }
  const kept = statesToKeep(states, nowMs, keepMs)
  const allFrom = kept.pop() ?? retention.allFrom
  await history.writeRetention({ sweptMs: Math.round(wallMs()), kept, allFrom })
}

/** A block is needed exactly if the first kept state since its upload has it (history.ts). */
async function deleteUnlisted(
  history: ArchivedHistory,
  { kept, allFrom }: Retention,
): Promise<void> {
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
  for await (const name of history.list('states'))
    if (numberIn(name) < allFrom && !kept.includes(numberIn(name)))
      await history.delete('states', name)
}

async function namesOf(history: ArchivedHistory, number: number): Promise<Set<string>> {
  return new Set((await history.contents(await history.manifest(number))).names.values())
}
