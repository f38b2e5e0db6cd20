/** Signals about full disks of local DuckDB primaries, which may lie outside the data folder. */
import { statfs } from 'node:fs/promises'
import { background } from '../../base/background.ts'
import type { DatabaseView } from '../../databases/views.ts'
import type { Signal } from './core/alert-book.ts'

/** A disk with less room cannot take a checkpoint. */
const FREE_BYTES_MIN = 2 ** 20

export class PrimaryDisks {
  #signals: Signal[] = []
  #isMeasuring = false

  /** Returns the last measurement and begins the next, so that a hanging disk holds up nothing. */
  read(node: string, databases: readonly DatabaseView[]): Signal[] {
    if (!this.#isMeasuring) background(this.#measure(node, databases))
    return this.#signals
  }

  async #measure(node: string, databases: readonly DatabaseView[]): Promise<void> {
    this.#isMeasuring = true
    this.#signals = await fullDiskSignals(node, databases)
    this.#isMeasuring = false
  }
}

export async function fullDiskSignals(
  node: string,
  databases: readonly DatabaseView[],
): Promise<Signal[]> {
  const signals: Signal[] = []
  for (const { name: subject, path, copies } of databases) {
    const local = copies.find(({ isLocal }) => isLocal)
    if (path === null || local?.role !== 'primary' || local.engine !== 'duckdb') continue
    if (!(await isDiskFull(path))) continue
    const remedy = `Writes fail. Free some space on that disk of ${node}.`
    signals.push({ rule: 'disk', subject, node, value: 1, detail: `${path} has no room`, remedy })
  }
  return signals
}

export async function isDiskFull(path: string): Promise<boolean> {
  // The copy itself reports a file that cannot be found. Some file systems report no size.
  const disk = await statfs(path).catch(() => null)
  return disk !== null && disk.blocks > 0 && disk.bavail * disk.bsize < FREE_BYTES_MIN
}
