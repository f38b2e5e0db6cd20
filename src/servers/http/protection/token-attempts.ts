/**
 * Limits guesses of the token. After ten wrong tokens within a minute, the node refuses every token
 * from that address for the rest of the minute, even the right one: accepting it would confirm a
 * guess. Loopback is exempt, since a proxy there may stand for all clients, and one guesser would
 * lock out the others. Sessions stay valid, because their signatures cannot be guessed.
 */
import { MeshError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { HttpObserver } from '../http-observer.ts'
import { isLoopback } from '../../../base/net/loopback.ts'
import { sourceOf } from '../../listening/client-address.ts'
import { Guesses, WRONG_GUESSES_MAX } from '../../listening/guesses.ts'
import { WarningDigest } from '../../listening/warning-digest.ts'

export interface TokenAttemptsDeps {
  readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>
  readonly log: Pick<Log, 'warn'>
  readonly observer: Pick<HttpObserver, 'handleToken'>
}

export class TokenAttempts {
  readonly #deps: TokenAttemptsDeps
  readonly #guesses: Guesses
  readonly #warnings: WarningDigest
  #unlogged = 0
  #lastAddress = ''

  constructor(deps: TokenAttemptsDeps) {
    this.#deps = deps
    this.#guesses = new Guesses(deps.clock)
    this.#warnings = new WarningDigest(deps.clock, () => {
      deps.log.warn(
        { remoteAddress: this.#lastAddress, wrongTokens: this.#unlogged },
        'HTTP requests had wrong tokens; remoteAddress sent the last one',
      )
      this.#unlogged = 0
    })
  }

  get addresses(): number {
    return this.#guesses.addresses
  }

  /**
   * Returns the result of `check`, which throws ERR_TOKEN for a wrong token, unless the address is
   * throttled.
   * @throws MeshError ERR_TOKEN, ERR_TOKEN_THROTTLED
   */
  judge<T>(remoteAddress: string, check: () => T): T {
    const source = sourceOf(remoteAddress)
    const waitMs = this.#guesses.waitMs(source)
    if (waitMs !== null && !isLoopback(source)) throw this.#throttle(waitMs)
    try {
      return check()
    } catch (error) {
      if (!(error instanceof MeshError && error.code === 'ERR_TOKEN')) throw error
      if (waitMs !== null) throw this.#throttle(waitMs)
      this.#handleWrong(source)
      throw error
    }
  }

  close(): void {
    this.#warnings.close()
  }

  #throttle(waitMs: number): MeshError {
    this.#deps.observer.handleToken('throttled')
    return new MeshError(
      'ERR_TOKEN_THROTTLED',
      `${WRONG_GUESSES_MAX} wrong tokens came from this address within a minute`,
      { details: { retryAfterSeconds: Math.ceil(waitMs / 1_000) } },
    )
  }

  #handleWrong(source: string): void {
    this.#deps.observer.handleToken('wrong')
    this.#guesses.handleWrong(source)
    this.#unlogged++
    this.#lastAddress = source
    this.#warnings.handleEvent()
  }
}
