/** Takes the states of a DuckDB file that this node writes. */
import type { ByteRange } from '../core/blocks.ts'
import type { BlockPlace } from '../core/state.ts'
import type { Capture, CaptureDeps, Captured } from './capture.ts'
import { FolderCapture } from './folder-capture.ts'
import { readOrigin } from './history-file.ts'

export class DatabaseCapture implements Capture {
  readonly #deps: CaptureDeps
  readonly #files: FolderCapture

  constructor(deps: CaptureDeps) {
    this.#deps = deps
    this.#files = new FolderCapture(deps)
  }

  async take(suspects: readonly BlockPlace[]): Promise<Captured> {
    const { files } = await this.#files.take(suspects)
    return { files, origin: await readOrigin(this.#deps.path) }
  }

  read(file: string, range: ByteRange): Promise<Uint8Array | null> {
    return this.#files.read(file, range)
  }
}
