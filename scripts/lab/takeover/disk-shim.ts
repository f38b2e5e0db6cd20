/** Builds and controls disk-shim.c. Linux refuses to remount a disk with files open for writing. */
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runCommand } from '../ownership.ts'

const SOURCE = fileURLToPath(new URL('disk-shim.c', import.meta.url))
const MODES = {
  healthy: '-',
  /** Changes fail with EROFS. */
  'read-only': 'r',
  /** Syncs fail with EIO. */
  'failing-sync': 's',
  /** Reads, changes and syncs fail with EIO. */
  failing: 'f',
  /** New processes end at once. */
  'no-process': 'x',
} as const

export type ShimMode = keyof typeof MODES

export class DiskShim {
  readonly #folder: string

  private constructor(folder: string) {
    this.#folder = folder
  }

  /** Returns null if the machine has no C compiler. */
  static build(folder: string): DiskShim | null {
    if (spawnSync('cc', ['--version']).status !== 0) return null
    const shim = new DiskShim(folder)
    runCommand(['cc', '-shared', '-fPIC', '-U_FORTIFY_SOURCE', '-o', shim.#library, SOURCE, '-ldl'])
    return shim
  }

  /** Returns the prefix of a command whose disk the shim controls. */
  attach(host: number, disk: string): string[] {
    const path = this.#modePathOf(host)
    writeFileSync(path, MODES.healthy)
    return ['env', `LD_PRELOAD=${this.#library}`, `LAB_DISK=${disk}/`, `LAB_DISK_MODE=${path}`]
  }

  set(host: number, mode: ShimMode): void {
    // The processes have mapped the file, so it must not be truncated.
    writeFileSync(this.#modePathOf(host), MODES[mode], { flag: 'r+' })
  }

  get #library(): string {
    return join(this.#folder, 'disk-shim.so')
  }

  #modePathOf(host: number): string {
    return join(this.#folder, `disk-mode${host}`)
  }
}
