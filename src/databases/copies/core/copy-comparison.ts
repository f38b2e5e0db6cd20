/**
 * Finds copies of a database whose tables differ, from the digests that each node reports.
 *
 * A difference counts only once both copies have kept their contents for a while (`heldMs`). So a
 * replica that follows a busy primary does not differ, and neither do copies whose files are being
 * replaced one after the other. A table that no query has read has an unknown content, which
 * differs from none. A copy that stops reporting, because its engine is idle, keeps its last report
 * for the time that the report covers: later contents of other copies are not compared with it.
 */
import type { CopyReport } from '../../../mesh/load/core/types.ts'

/** Copies with the same content of a table. */
export interface TableContent {
  /** Null while the digest is unknown, and when the copies lack the table. */
  readonly digest: string | null
  readonly isMissing: boolean
  readonly peerIds: readonly string[]
}

export interface TableDifference {
  readonly database: string
  readonly table: string
  /** At least two contents, the most common first. */
  readonly contents: readonly TableContent[]
  /** Time since which two of the copies are known to differ. */
  readonly sinceMs: number
}

/** Bounds the differences of a database: a copy of unrelated data differs in every table. */
export const DIFFERENCES_MAX = 20

interface Copy {
  readonly tables: ReadonlyMap<string, { readonly digest: string | null; readonly sinceMs: number }>
  readonly isWhole: boolean
  /** Time since which the copy has had exactly these tables. */
  readonly namesSinceMs: number
  readonly reportedAtMs: number
}

interface Holding {
  readonly peerId: string
  readonly digest: string | null
  readonly isMissing: boolean
  readonly sinceMs: number
  readonly untilMs: number
}

export class CopyComparison {
  readonly #heldMs: number
  readonly #database: string
  /** Copies by PeerId. */
  readonly #copies = new Map<string, Copy>()

  constructor({ database, heldMs }: { readonly database: string; readonly heldMs: number }) {
    this.#database = database
    this.#heldMs = heldMs
  }

  handleReport(nowMs: number, peerId: string, { tables, isWhole }: CopyReport): void {
    const before = this.#copies.get(peerId)
    const reported = new Map(
      tables.map(({ name, digest }) => {
        const known = before?.tables.get(name)
        const sinceMs = known !== undefined && known.digest === digest ? known.sinceMs : nowMs
        return [name, { digest, sinceMs }]
      }),
    )
    const hasSameNames =
      before?.tables.size === reported.size &&
      before.isWhole === isWhole &&
      [...reported.keys()].every((name) => before.tables.has(name))
    this.#copies.set(peerId, {
      tables: reported,
      isWhole,
      namesSinceMs: hasSameNames ? before.namesSinceMs : nowMs,
      reportedAtMs: nowMs,
    })
  }

  /** Forgets the copy of a node that is gone, or serves the database no more. */
  forget(peerId: string): void {
    this.#copies.delete(peerId)
  }

  /** Returns up to `DIFFERENCES_MAX` differences, sorted by table name. */
  differences(): TableDifference[] {
    if (this.#copies.size < 2) return []
    const copies = [...this.#copies]
    const names = new Set(copies.flatMap(([, { tables }]) => [...tables.keys()]))
    const found: TableDifference[] = []
    for (const name of [...names].toSorted()) {
      const difference = this.#compare(
        name,
        copies.flatMap(([peerId, copy]) => holdingOf(name, peerId, copy)),
      )
      if (difference !== null) found.push({ database: this.#database, ...difference })
      if (found.length === DIFFERENCES_MAX) break
    }
    return found
  }

  #compare(table: string, holdings: readonly Holding[]): Omit<TableDifference, 'database'> | null {
    const [first] = holdings
    if (first === undefined || holdings.every((holding) => contentOf(holding) === contentOf(first)))
      return null
    let sinceMs = Infinity
    const differing = holdings.filter((one) =>
      holdings.some((other) => {
        if (!isDifferent(one, other)) return false
        const fromMs = Math.max(one.sinceMs, other.sinceMs)
        if (Math.min(one.untilMs, other.untilMs) - fromMs < this.#heldMs) return false
        sinceMs = Math.min(sinceMs, fromMs)
        return true
      }),
    )
    if (differing.length === 0) return null
    const contents = new Map<string, TableContent & { readonly peerIds: string[] }>()
    for (const holding of differing) {
      const { digest, isMissing, peerId } = holding
      const content = contents.get(contentOf(holding)) ?? { digest, isMissing, peerIds: [] }
      content.peerIds.push(peerId)
      contents.set(contentOf(holding), content)
    }
    return {
      table,
      contents: [...contents.values()].sort(
        (one, other) => other.peerIds.length - one.peerIds.length,
      ),
      sinceMs,
    }
  }
}

/** Returns what a copy has of a table; empty if the table was cut from its report. */
function holdingOf(name: string, peerId: string, copy: Copy): Holding[] {
  const { tables, isWhole, namesSinceMs, reportedAtMs: untilMs } = copy
  const table = tables.get(name)
  if (table !== undefined) return [{ peerId, ...table, isMissing: false, untilMs }]
  return isWhole ? [{ peerId, digest: null, isMissing: true, sinceMs: namesSinceMs, untilMs }] : []
}

function contentOf({ digest, isMissing }: Holding): string {
  return isMissing ? 'missing' : `digest ${digest ?? ''}`
}

function isDifferent(one: Holding, other: Holding): boolean {
  if (one.isMissing || other.isMissing) return one.isMissing !== other.isMissing
  if (one.digest === null || other.digest === null) return false
  return one.digest !== other.digest && kindOf(one.digest) === kindOf(other.digest)
}

/** `=` marks the digest of a view's SQL, and `#` that of only columns and the number of rows. */
function kindOf(digest: string): string | undefined {
  return /^[=#]/.exec(digest)?.[0]
}
