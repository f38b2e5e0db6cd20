/** Checks that this node could write an archive, before it has to. */
import { background } from '../../base/background.ts'
import { type MeshError, toMeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type Clock, pause } from '../../base/time/clock.ts'
import type { ArchiveView } from '../views.ts'
import { archiveError, StoreError } from './archive-error.ts'
import { ArchivedHistory } from './history.ts'
import { BUCKET_URL } from './options.ts'
import type { ObjectStore } from './stores/object-store.ts'
import { openStore } from './stores/open-store.ts'

const COMMAND_MS = 5_000
const RECHECK_MS = 10_000
/** Requests to a bucket cost money. */
const RECHECK_WORKING_BUCKET_MS = 1_800_000
const SILENT_MS = 30_000

/**
 * Returns notes for the command that turns an archive on. A mere outage does not fail it.
 * @throws MeshError ERR_ARCHIVE if the bucket refuses, or the folder's parent is missing
 */
export async function checkNewArchive(url: string): Promise<string[]> {
  const ended = new AbortController()
  const timer = setTimeout(() => ended.abort(silenceError(url)), COMMAND_MS)
  try {
    return await (await openStore(url, ended.signal)).check()
  } catch (error) {
    if (error instanceof StoreError && error.kind === 'refused') throw error
    const { message, nextStep } = toMeshError(error)
    return [`The archive does not work yet: ${message}. ${nextStep}`]
  } finally {
    clearTimeout(timer)
    ended.abort()
  }
}

export interface FollowerCheckDeps {
  readonly database: string
  readonly url: string
  /** Whether the primary archives to the same URL. */
  readonly isInUse: boolean
  /** Ends the checks. */
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Log
}

/** Repeats the check at a follower that may take the writes. */
export class FollowerCheck {
  readonly #deps: FollowerCheckDeps
  #store: ObjectStore | null = null
  #problem: MeshError | null = null
  #notes: readonly string[] = []

  constructor(deps: FollowerCheckDeps) {
    this.#deps = deps
    background(this.#run())
  }

  /** Null while the follower could write. */
  get view(): ArchiveView | null {
    if (this.#problem === null) return null
    const { message, nextStep } = this.#problem
    const problem = {
      reason: `a follower could not write it after a takeover: ${message}`,
      nextStep,
    }
    return { url: this.#deps.url, hasState: false, ageMs: 0, sentBytes: 0, problem }
  }

  async #run(): Promise<void> {
    const { url, signal, clock } = this.#deps
    while (!signal.aborted) {
      const timer = clock.setTimer(SILENT_MS, () => this.#fail(silenceError(url)))
      await this.#check().catch((error: unknown) => this.#fail(toMeshError(error)))
      timer.cancel()
      const isWorkingBucket = this.#problem === null && BUCKET_URL.test(url)
      await pause(clock, isWorkingBucket ? RECHECK_WORKING_BUCKET_MS : RECHECK_MS, signal)
    }
  }

  async #check(): Promise<void> {
    const { database, url, isInUse, signal, log } = this.#deps
    const store = (this.#store ??= await openStore(url, signal))
    if (isInUse && (await ArchivedHistory.list(store, database)).length === 0)
      throw archiveError(
        `it finds no archive of ${database} in ${url}`,
        'Give it the same drive or bucket as the primary, or its own setting archive.',
      )
    const notes = await store.check()
    for (const note of notes) if (!this.#notes.includes(note)) log.warn({ database }, note)
    this.#notes = notes
    this.#problem = null
  }

  #fail(problem: MeshError): void {
    const { database, signal, log } = this.#deps
    if (this.#problem === null && !signal.aborted)
      log.warn(
        { database },
        `This node could not archive ${database} after a takeover: ${problem.message}. ${problem.nextStep}`,
      )
    this.#problem = problem
  }
}

function silenceError(url: string): MeshError {
  return archiveError(`${url} does not answer`, 'Check the drive, or the server of the bucket.')
}
