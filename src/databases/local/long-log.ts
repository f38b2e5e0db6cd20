/** Notices a DuckDB primary whose log has grown, because no checkpoint passes. */
import { realpath, stat } from 'node:fs/promises'
import { background } from '../../base/background.ts'
import { logPathOf } from '../../engines/duckdb/file/log-file.ts'

/** Four times the size at which a checkpoint is due. */
const LONG_LOG_BYTES = 64 * 2 ** 20

export class LongLogs {
  readonly #known = new WeakMap<object, { bytes: number; isReading: boolean }>()

  /** Returns the size of a long log, or null. A disk may hang, so it is that of the last call. */
  bytesOf(file: { readonly path: string }): number | null {
    const known = this.#known.get(file) ?? { bytes: 0, isReading: false }
    this.#known.set(file, known)
    if (!known.isReading) {
      known.isReading = true
      background(
        logBytesOf(file.path).then((bytes) => Object.assign(known, { bytes, isReading: false })),
      )
    }
    return known.bytes >= LONG_LOG_BYTES ? known.bytes : null
  }
}

async function logBytesOf(path: string): Promise<number> {
  try {
    return (await stat(logPathOf(await realpath(path)))).size
  } catch {
    return 0 // There is no log, or the copy reports the problem with its file.
  }
}
