/** Says which state of a history stands for which time. It needs only the states themselves. */
import { inParallel } from '../../base/in-parallel.ts'
import { nullIfDamaged } from './archive-error.ts'
import { mayBeThinned } from './core/retention.ts'
import { COVERED_MS, type Manifest, OBJECTS_AT_ONCE, sizeOf, type Survey } from './history.ts'

export interface Span {
  readonly manifest: Manifest
  /** The state stands for the time from its `wallMs` until then. */
  readonly untilMs: number
  /** Whether the next state is lost, so the database may have changed right after `untilMs`. */
  readonly isNextLost: boolean
}

export interface HistoryView {
  readonly history: string
  readonly database: string
  /** In the order of their commits. A wrong clock can give a later one an earlier time. */
  readonly moments: readonly MomentView[]
}

export interface MomentView {
  readonly state: number
  readonly wallMs: number
  /** `--at` gives this state from `wallMs` until then. */
  readonly untilMs: number
  readonly bytes: number
  /** Whether the archive lacks the time from `untilMs` to the next moment. */
  readonly isBeforeGap: boolean
}

/**
 * Returns the states that stand for a moment, from the result of `spansBefore`. A clock that was
 * ahead lets an idle state claim the future, which must not fill the gap after a later state.
 */
export function statesOf(spans: readonly Span[], wallMs: number): Manifest[] {
  const states: Manifest[] = []
  let beforeGap = 0
  for (const span of spans)
    if (!covers(span, wallMs)) beforeGap = Math.max(beforeGap, span.manifest.number)
    else if (span.manifest.number > beforeGap) states.push(span.manifest)
  return states
}

function covers({ untilMs, isNextLost }: Span, wallMs: number): boolean {
  return wallMs <= untilMs + (isNextLost ? 0 : COVERED_MS)
}

/**
 * Returns the last state up to a moment. A clock that was set back has divided the history into
 * stretches whose times may overlap, so there is one for each of them, the nearest first.
 */
export async function spansBefore(survey: Survey, wallMs: number): Promise<Span[]> {
  const { history, numbers } = survey
  const spans: Span[] = []
  for (let last = survey.newest; last !== null;) {
    const [from, to] = [Math.min(last.orderedFrom ?? 0, last.number), last.number]
    let before: Manifest | null = null
    for (let open = numbers.filter((one) => from <= one && one <= to); open.length > 0;) {
      const middle = open.length >> 1
      const manifest = await history.manifest(open[middle] as number).catch(nullIfDamaged)
      if (manifest === null) open = open.toSpliced(middle, 1)
      else if (manifest.wallMs > wallMs) open = open.slice(0, middle)
      else [before, open] = [manifest, open.slice(middle + 1)]
    }
    if (before !== null) {
      const later = numbers.slice(numbers.indexOf(before.number) + 1)
      spans.push(spanOf(survey, before, await history.firstReadable(later)))
    }
    last = await history.firstReadable(numbers.filter((one) => one < from).reverse())
  }
  return spans.sort((one, other) => other.manifest.wallMs - one.manifest.wallMs)
}

/** Reads every state, but no block. */
export async function listMoments(survey: Survey): Promise<HistoryView> {
  const { history, numbers } = survey
  const manifests: Manifest[] = []
  await inParallel(numbers, 4 * OBJECTS_AT_ONCE, async (number) => {
    const manifest = await history.manifest(number).catch(nullIfDamaged)
    if (manifest !== null) manifests.push(manifest)
  })
  manifests.sort((one, other) => one.number - other.number)
  const moments = manifests.map((manifest, index): MomentView => {
    const next = manifests[index + 1] ?? null
    const { untilMs, isNextLost } = spanOf(survey, manifest, next)
    const isBeforeGap = isNextLost || next?.gapSinceMs !== undefined
    const { number: state, wallMs } = manifest
    return { state, wallMs, untilMs, bytes: sizeOf(manifest), isBeforeGap }
  })
  return { history: history.id, database: history.database, moments }
}

function spanOf(survey: Survey, manifest: Manifest, next: Manifest | null): Span {
  const { head, lastNumber, currentMs } = survey
  const { number, wallMs } = manifest
  if (next !== null && (next.number === number + 1 || mayBeThinned(manifest, next, currentMs)))
    return {
      manifest,
      untilMs: Math.max(wallMs, next.gapSinceMs ?? next.wallMs),
      isNextLost: false,
    }
  const untilMs = Math.max(wallMs, head?.number === number ? head.currentMs : 0)
  return { manifest, untilMs, isNextLost: number < lastNumber }
}
