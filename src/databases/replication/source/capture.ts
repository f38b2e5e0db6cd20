/** The seam between a source and the kind of its database. */
import type { ByteRange, Layout } from '../core/blocks.ts'
import type { Origin } from '../core/lineage.ts'
import type { BlockPlace, Files } from '../core/state.ts'
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { RemoteEngine } from '../../../engines/processes/remote-engine.ts'

export interface Captured {
  /** Entries of unchanged files are the same objects as before. */
  readonly files: Files
  /** Null for a database that this node only reads. */
  readonly origin: Origin | null
}

export interface CaptureDeps {
  readonly database: string
  /** The served file or folder. */
  readonly path: string
  readonly layout: Layout
  /** Null until the copy is served. */
  readonly engine: () => Pick<RemoteEngine, 'writtenBlocks' | 'checkpoint'> | null
  /** Makes a checkpoint if the engine is open. Calls do not overlap. */
  readonly shortenLog: () => Promise<void>
  /** Call it when something other than a client's write may have changed the files. */
  readonly onChange: () => void
  /** Aborts when the source closes. */
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Log
}

export interface Capture {
  /**
   * Returns the files of one committed state, with all that was committed before the call. Calls do
   * not overlap. `suspects` are blocks whose last hash may be wrong.
   * @throws MeshError ERR_FOLLOW
   */
  take(suspects: readonly BlockPlace[]): Promise<Captured>
  /** Whether the last state has an earlier version of a file, which the disk has no more. */
  isHeldBack?(file: string): boolean
  /** Returns a block that is kept in memory, which may be one of a state that is long gone. */
  cached?(hash: string): Uint8Array | null
  /**
   * Reads a block of a recent state. Returns null if it is gone. The bytes may have changed since:
   * whoever asks checks their hash.
   */
  read(file: string, range: ByteRange): Promise<Uint8Array | null>
}
