/**
 * Looks up names for requests whose timeout is shorter than a slow look-up. The look-up outlives
 * the request, and its answer serves the next one.
 */
import { isIP, type LookupFunction } from 'node:net'
import { background } from '../background.ts'
import { toError } from '../errors.ts'
import { type Clock, waitAtMost } from '../time/clock.ts'
import { resolveName } from './resolve-name.ts'

/** Time for a fresh answer, after which the last one is used. */
const FRESH_WAIT_MS = 250

/** Keeps an entry for each name, so use it only for configured ones. */
export class KeptAddresses {
  readonly #clock: Clock
  readonly #stop = new AbortController()
  readonly #last = new Map<string, readonly string[]>()
  readonly #failures = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The `lookup` option of a socket. */
  readonly lookup: LookupFunction = (host, { all }, callback) => {
    const answer = (addresses: readonly string[]): void => {
      const [first = ''] = addresses
      const found = addresses.map((address) => ({ address, family: isIP(address) }))
      if (all === true) callback(null, found)
      else callback(null, first, isIP(first))
    }
    background(this.find(host).then(answer, (error: unknown) => callback(toError(error), [])))
  }

  /** @throws LookupError */
  async find(host: string): Promise<readonly string[]> {
    const [clock, last] = [this.#clock, this.#last.get(host)]
    const fresh = resolveName(host, { clock, signal: this.#stop.signal }).then((found) => {
      this.#last.set(host, found)
      return found
    })
    const addresses = last ? ((await waitAtMost(clock, FRESH_WAIT_MS, fresh)) ?? last) : await fresh
    const first = (this.#failures.get(host) ?? 0) % addresses.length
    return [...addresses.slice(first), ...addresses.slice(0, first)]
  }

  /** Rotates the addresses, because Node.js gives only the last one more than 250 ms. */
  handleFailedConnection(host: string): void {
    if (this.#last.has(host)) this.#failures.set(host, (this.#failures.get(host) ?? 0) + 1)
  }

  stop(): void {
    this.#stop.abort()
  }
}
