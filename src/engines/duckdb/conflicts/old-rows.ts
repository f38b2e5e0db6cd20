/**
 * Keeps a new index away from deleted rows that an open snapshot still sees. DuckDB would index
 * them for good, and after a checkpoint their entries would lead to other rows.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { outlineSql } from '../../../sql/outline.ts'
import type { SchemaView } from '../statements/read-tables.ts'
import { conflictError, withTriggers } from './find-conflict.ts'
import type { Footprint, TableUse } from './footprint.ts'

/** The table's writers are kept out meanwhile, so only snapshots of this age are waited for. */
const SNAPSHOT_MS_MAX = 2_000
const POLL_MS = 10

type Builder = SchemaView & Readonly<Record<'footprint' | 'unseen', Footprint>>

export function buildsIndex(sql: string): boolean {
  const words = outlineSql(sql).tokens.flatMap(({ kind, text }) => (kind === 'word' ? text : []))
  return /\bCREATE (?:UNIQUE )?INDEX\b|\bALTER .* (?:PRIMARY|UNIQUE)\b/.test(words.join(' '))
}

export class OldRows {
  readonly #oldestSnapshotMs: () => number
  /** The last commit of each kind of change that some snapshot may not see, oldest first. */
  readonly #commits = new Map<string, { readonly change: TableUse; readonly atMs: number }>()

  constructor(oldestSnapshotMs: () => number) {
    this.#oldestSnapshotMs = oldestSnapshotMs
  }

  handleCommit(changes: readonly TableUse[]): void {
    this.#forgetSeen()
    for (const change of changes) {
      this.#commits.delete(String(change))
      this.#commits.set(String(change), { change, atMs: performance.now() })
    }
  }

  /** Call it once the tables are claimed. @throws MeshError ERR_TRANSACTION_CONFLICT */
  async untilGone(
    builder: Builder,
    indexed: readonly TableUse[],
    signal: AbortSignal,
  ): Promise<void> {
    const renamed = [...builder.footprint].filter(([, use]) => use === 'replace')
    const removesRows = async (changes: Iterable<TableUse>): Promise<boolean> => {
      const all = await withTriggers(changes, builder)
      return [...indexed, ...renamed].some(([table]) => all.has(table, 'update', 'delete'))
    }
    if (await removesRows(builder.unseen)) throw conflictError('has changed the rows to be indexed')
    await builder.classifier.untilIdle()
    for (; ; await sleep(POLL_MS)) {
      this.#forgetSeen()
      if (!(await removesRows(Array.from(this.#commits.values(), ({ change }) => change)))) return
      if (signal.aborted || performance.now() - this.#oldestSnapshotMs() > SNAPSHOT_MS_MAX)
        throw conflictError('still sees earlier rows of the table to be indexed')
    }
  }

  #forgetSeen(): void {
    const sinceMs = this.#oldestSnapshotMs()
    for (const [key, { atMs }] of this.#commits) {
      if (atMs >= sinceMs) return
      this.#commits.delete(key)
    }
  }
}
