/**
 * Writes `start.json` and `node.json`, by which commands find and restart the node. A node whose
 * disk has no space for them serves all the same, and writes them as soon as it can.
 */
import { isDiskFull } from '../../base/files/full-disk.ts'
import type { Log } from '../../base/log.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'

const retryMs = 2_000

interface StartNotesDeps {
  /** Each writes one file with its current content. */
  readonly writes: ReadonlyArray<() => Promise<void>>
  readonly clock: Clock
  readonly log: Log
}

export class StartNotes {
  readonly #deps: StartNotesDeps
  #last: Promise<unknown> = Promise.resolve()
  #retry: Timer | null = null
  #hasWarned = false
  #isStopped = false

  constructor(deps: StartNotesDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_DATA_DIR_UNUSABLE for any reason but a full disk */
  async write(): Promise<void> {
    const turn = this.#last.then(() => this.#write())
    this.#last = turn.catch(() => undefined)
    await turn
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#last
    this.#retry?.cancel()
  }

  async #write(): Promise<void> {
    if (this.#isStopped) return
    for (const write of this.#deps.writes)
      try {
        await write()
      } catch (error) {
        if (!isDiskFull(error)) throw error
        this.#retryLater(error)
      }
  }

  #retryLater(error: unknown): void {
    const { clock, log } = this.#deps
    if (!this.#hasWarned)
      log.warn(
        { err: error, nextStep: 'Free some space on the disk of the data folder.' },
        'The disk is full. This node serves, but commands on this host may not find it until there is space',
      )
    this.#hasWarned = true
    this.#retry?.cancel()
    this.#retry = clock.setTimer(retryMs, () => {
      this.write().catch((cause: unknown) => {
        log.error({ err: cause }, 'writing node.json or start.json failed')
      })
    })
  }
}
