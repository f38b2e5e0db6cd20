/** Reads every kept state of a history, and each of their blocks once. */
import { inParallel } from '../../base/in-parallel.ts'
import { DamagedObject } from './archive-error.ts'
import { type ArchivedHistory, keptNumbers, OBJECTS_AT_ONCE } from './history.ts'

const FAULTS_MAX = 100

export interface VerifiedView {
  readonly history: string
  states: number
  blocks: number
  /** Null without a state. */
  sinceMs: number | null
  untilMs: number | null
  /** Times in which the database was not archived. */
  readonly gaps: Array<{ readonly sinceMs: number; readonly untilMs: number }>
  /** The first hundred. Each names an object. */
  readonly faults: string[]
}

/** @throws MeshError ERR_ARCHIVE if the store fails */
export async function verify(
  history: ArchivedHistory,
  onProgress: (soFar: VerifiedView) => void,
): Promise<VerifiedView> {
  const view: VerifiedView = {
    history: history.id,
    states: 0,
    blocks: 0,
    sinceMs: null,
    untilMs: null,
    gaps: [],
    faults: [],
  }
  const noteFault = (error: unknown): null => {
    if (!(error instanceof DamagedObject)) throw error
    if (view.faults.length < FAULTS_MAX) view.faults.push(error.message)
    return null
  }
  await history.writtenHead().catch(noteFault)
  const retention = await history.retention().catch(noteFault)
  const { numbers, lastNumber, currentMs } = await history.survey()
  // A state shares blocks only with its neighbours, so one state's pages are all to remember.
  let checkedPages = new Map<string, readonly string[]>()
  for (const number of retention === null ? numbers : keptNumbers(retention, lastNumber)) {
    const manifest = await history.manifest(number).catch(noteFault)
    if (manifest === null) continue
    const pages = new Map<string, readonly string[]>()
    for (const name of manifest.files.flatMap((file) => file.pages))
      pages.set(name, checkedPages.get(name) ?? (await history.page(name).catch(noteFault)) ?? [])
    const unchecked = new Set([...pages.values()].flat())
    for (const name of [...checkedPages.values()].flat()) unchecked.delete(name)
    await inParallel(unchecked, OBJECTS_AT_ONCE, async (name) => {
      await history.block(name).catch(noteFault)
      view.blocks++
      onProgress(view)
    })
    checkedPages = pages
    const { wallMs, gapSinceMs } = manifest
    if (gapSinceMs !== undefined && gapSinceMs < wallMs && view.states > 0)
      view.gaps.push({ sinceMs: gapSinceMs, untilMs: wallMs })
    view.states++
    view.sinceMs ??= wallMs
    view.untilMs = Math.max(wallMs, currentMs)
  }
  return view
}
