/** Picks the files of a Delta log that make up its newest version, by their names. */

export type LogSegment =
  /** The parts of the newest complete checkpoint, then the commits after it. */
  | { readonly names: readonly string[] }
  /** Completes the sentence "the log …". */
  | { readonly fault: string }

const COMMIT = /^(\d{20})\.json$/
const CHECKPOINT = /^(\d{20})\.checkpoint(?:\.\d{10}\.(\d{10}))?\.parquet$/
const V2_CHECKPOINT = /^(\d{20})\.checkpoint\.[0-9a-f-]{36}\.(?:json|parquet)$/

export function logSegment(entries: readonly string[]): LogSegment {
  const names = entries.toSorted()
  const parts = names.filter((name) => CHECKPOINT.test(name))
  const checkpoints = Map.groupBy(parts, (name) => name.replace(CHECKPOINT, '$1/$2'))
  const checkpoint =
    [...checkpoints.values()].findLast(
      (found) => found.length === Number(CHECKPOINT.exec(found[0] ?? '')?.[2] ?? 1),
    ) ?? []
  const first = checkpoint[0] === undefined ? 0 : versionOf(checkpoint[0]) + 1
  const commits = names.filter((name) => COMMIT.test(name) && versionOf(name) >= first)
  const gap = commits.findIndex((name, index) => versionOf(name) !== first + index)
  const next = first + (gap === -1 ? commits.length : gap)
  // Checkpoints and compacted commits also prove that a version exists.
  const later = names.filter(
    (name) => /^\d{20}\..*(?:json|parquet)$/.test(name) && versionOf(name) >= next,
  )
  if (later.some((name) => V2_CHECKPOINT.test(name)))
    return { fault: 'needs the reader feature v2Checkpoint' }
  if (later.length > 0) return { fault: `has a gap: the commit of version ${next} is missing` }
  return next === 0 ? { fault: 'has no commit' } : { names: [...checkpoint, ...commits] }
}

function versionOf(name: string): number {
  return Number(name.slice(0, 20))
}
