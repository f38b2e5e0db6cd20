/** One call at a time, in order of asking, in a bounded queue that a caller can leave. */
import { MeshError } from '../../../base/errors.ts'
import { cancelledError } from '../connections/cancelled-error.ts'

export class SerialQueue {
  readonly #waitingMax: number
  readonly #waiting: Array<() => void> = []
  #isBusy = false

  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax
  }

  get waiting(): number {
    return this.#waiting.length
  }

  /** @throws MeshError ERR_OVERLOADED; ERR_QUERY_CANCELLED while waiting */
  async run<T>(call: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (signal?.aborted === true) throw cancelledError()
    if (this.#isBusy) await this.#turn(signal)
    this.#isBusy = true
    try {
      return await call()
    } finally {
      // The place passes from caller to caller, so that nobody comes in between.
      const next = this.#waiting.shift()
      if (next === undefined) this.#isBusy = false
      else next()
    }
  }

  #turn(signal: AbortSignal | undefined): Promise<void> {
    if (this.#waiting.length >= this.#waitingMax)
      throw new MeshError(
        'ERR_OVERLOADED',
        `${this.#waiting.length} calls wait for their turn, which is the limit`,
      )
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(grant), 1)
        reject(cancelledError())
      }
      const grant = (): void => {
        signal?.removeEventListener('abort', onAbort)
        resolve()
      }
      signal?.addEventListener('abort', onAbort, { once: true })
      this.#waiting.push(grant)
    })
  }
}
