/** Objects as files, for example on a network drive. */
import { randomBytes } from 'node:crypto'
import { mkdir, readdir, readFile, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { raceSignal } from 'race-signal'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { ignoreMissing, syncFolder, writeFileAtomically } from '../../../base/files/atomic-write.ts'
import { isDiskFull } from '../../../base/files/full-disk.ts'
import { handleAbandoned } from '../../../base/process/abandoned-work.ts'
import { StoreError } from '../archive-error.ts'
import type { ObjectStore } from './object-store.ts'

export class FolderStore implements ObjectStore {
  readonly url: string
  readonly #signal: AbortSignal
  #lastCall: Promise<unknown> = Promise.resolve()

  constructor(folder: string, signal: AbortSignal) {
    this.url = folder
    this.#signal = signal
    // A drive that hangs must not keep the process from exiting.
    signal.addEventListener('abort', () => handleAbandoned(this.#lastCall), { once: true })
  }

  async get(key: string): Promise<Uint8Array | null> {
    return (await this.#call(key, (path) => readFile(path).catch(ignoreMissing))) ?? null
  }

  async put(key: string, bytes: Uint8Array): Promise<void> {
    await this.#call(key, (path) => write(path, bytes, 'replace'))
  }

  create(key: string, bytes: Uint8Array): Promise<boolean> {
    return this.#call(key, (path) => write(path, bytes, 'create'))
  }

  async *list(folder: string, start = ''): AsyncGenerator<string> {
    const names = (await this.#call(folder, (path) => readdir(path).catch(ignoreMissing))) ?? []
    yield* names.filter((name) => name.startsWith(start)).sort()
  }

  delete(key: string): Promise<void> {
    return this.#call(key, (path) => rm(path, { force: true }))
  }

  makeFolder(folder: string): Promise<void> {
    return this.#call(folder, async (path) => {
      await checkParent(this.url)
      const firstMade = await mkdir(path, { recursive: true, mode: 0o700 })
      if (firstMade === undefined) return
      for (let made = path; made.length >= firstMade.length; made = dirname(made))
        await syncFolder(dirname(made))
    })
  }

  async check(): Promise<string[]> {
    const key = `check.${randomBytes(6).toString('hex')}`
    await this.makeFolder('')
    await this.create(key, Buffer.from(key))
    await this.delete(key)
    return []
  }

  /** Calls take turns: a drive that hangs must not hold all the threads that commits need too. */
  #call<Result>(key: string, work: (path: string) => Promise<Result>): Promise<Result> {
    const path = join(this.url, key)
    const result = this.#lastCall.then(async () => {
      this.#signal.throwIfAborted()
      return await work(path).catch((error: unknown) => {
        if (error instanceof StoreError) throw error
        const nextStep = 'Check that the folder is mounted, has room, and is open to this user.'
        const message = `${path} cannot be used: ${errorMessage(error)}`
        throw new StoreError(isDiskFull(error) ? 'full' : 'failed', message, nextStep)
      })
    })
    this.#lastCall = Promise.allSettled([result])
    return raceSignal(result, this.#signal)
  }
}

/** A missing parent is how an unmounted drive looks. Making it would fill the local disk. */
async function checkParent(folder: string): Promise<void> {
  const parent = dirname(folder)
  if ((await stat(parent).catch(ignoreMissing)) === undefined)
    throw new StoreError(
      'refused',
      `${folder} cannot be made, because ${parent} does not exist`,
      'Mount its drive, or make that folder.',
    )
}

async function write(
  path: string,
  bytes: Uint8Array,
  mode: 'create' | 'replace',
): Promise<boolean> {
  try {
    await writeFileAtomically(path, bytes, { mode })
    return true
  } catch (error) {
    const cause = error instanceof MeshError ? error.cause : error
    if ((cause as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw cause
  }
}
