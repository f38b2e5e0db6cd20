import type { History } from '../../src/databases/replication/core/lineage.ts'
import { digestOf, hashOf } from '../../src/databases/replication/hashes.ts'
import type { TakenState } from '../../src/databases/replication/types.ts'

/** A state of a folder with one small file for each text. */
export function takenState(
  { identity, epoch, run }: History,
  texts: readonly string[],
  nowMs: number,
): TakenState {
  const blocks = new Map(texts.map((text) => [hashOf(Buffer.from(text)), Buffer.from(text)]))
  const files = new Map(
    texts.map((text, at) => [
      `shop/${at}.csv`,
      { size: text.length, hashes: [hashOf(Buffer.from(text))] },
    ]),
  )
  return {
    state: {
      stamp: { identity, epoch, run, sequence: 1, mark: null },
      description: { kind: 'folder', root: 'shop', tables: {}, strict: false, duckdb: '' },
      files,
      digest: digestOf(files),
    },
    currentMs: nowMs,
    wallMs: nowMs,
    // Like a busy database, it has each block only once.
    read: async (_, hash) => {
      const bytes = blocks.get(hash) ?? null
      blocks.delete(hash)
      return bytes
    },
  }
}
