/** Notices changes of this host's addresses, and moves listeners after them. */
import { isIPv6 } from 'node:net'
import { background } from '../../base/background.ts'
import { errorMessage } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { hostAddresses } from './host-addresses.ts'
import type { HostChoice } from './named-address.ts'

/** Node has no event for a change of the interfaces. */
const POLL_MS = 1_000
/** Routes and name servers also change while the interfaces do not. */
const RECHECK_MS = 30_000

interface AddressWatchDeps {
  /** Adapts to the current addresses. Returns false to be called again at the next poll. */
  readonly check: () => Promise<boolean>
  readonly addresses?: typeof hostAddresses
  readonly clock: Clock
  readonly log: Log
}

export class AddressWatch {
  readonly #deps: AddressWatchDeps
  #timer: Timer | null = null
  #isStopped = false
  #seen = ''
  #dueMs = -Infinity
  #problem: string | null = null

  constructor(deps: AddressWatchDeps) {
    this.#deps = deps
  }

  start(): void {
    if (this.#isStopped) return
    const poll = (): void => background(this.#poll().finally(() => this.start()))
    this.#timer = this.#deps.clock.setTimer(POLL_MS, poll, 'on-beat')
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #poll(): Promise<void> {
    const { check, addresses = hostAddresses, clock, log } = this.#deps
    const seen = JSON.stringify(addresses())
    if (seen === this.#seen && clock.nowMs() < this.#dueMs) return
    this.#seen = seen
    this.#dueMs = -Infinity
    try {
      if (await check()) this.#dueMs = clock.nowMs() + RECHECK_MS
      this.#problem = null
    } catch (error) {
      const problem = errorMessage(error)
      if (problem !== this.#problem && !this.#isStopped)
        log.warn({ err: error }, `cannot move to this host's new address, retrying: ${problem}`)
      this.#problem = problem
    }
  }
}

/** Returns the address on which a listener opens: loopback while the host has none that fits. */
export async function firstHost(
  wanted: string,
  choose: HostChoice | null,
  log: Log,
): Promise<string> {
  const host = choose === null ? wanted : await choose()
  if (host === null)
    log.warn(
      { wanted },
      `this host does not have the address ${wanted} yet; listening on loopback until it has`,
    )
  else if (host !== wanted)
    log.warn(
      { wanted, host },
      `this host no longer has the address ${wanted}; listening on ${host} instead`,
    )
  return host ?? (isIPv6(wanted) ? '::1' : '127.0.0.1')
}
