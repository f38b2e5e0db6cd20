/**
 * Logs how queries reach each peer. A route changes at the first sign of trouble, when nobody knows
 * yet whether the path or the peer has failed. So a line waits until the peer has answered a probe
 * since the change. A peer that has failed gets no line here: membership reports it.
 */
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Path } from '../membership/core/types.ts'
import type { TwoHopRoutes } from './core/two-hop.ts'

interface RouteLogDeps {
  readonly routes: Pick<TwoHopRoutes, 'routes' | 'routeTo' | 'isBroken'>
  /** Whether the peer is a member that is up and admitted. */
  readonly isUp: (peerId: string) => boolean
  readonly pathTo: (peerId: string) => Path | undefined
  readonly probe: (peerId: string) => void
  readonly nameOf: (peerId: string) => string
  readonly clock: Clock
  readonly log: Log
}

const DIRECT = 'direct'

export class RouteLog {
  readonly #deps: RouteLogDeps
  /** The last logged state of each peer, unless it is DIRECT. */
  readonly #logged = new Map<string, string>()
  /** The changes that wait for an answer of their peer. */
  readonly #pending = new Map<string, { readonly state: string; readonly sinceMs: number }>()

  constructor(deps: RouteLogDeps) {
    this.#deps = deps
  }

  /** Whether the log says, or is about to say, that queries to the peer do not go directly. */
  isIndirect(peerId: string): boolean {
    return this.#logged.has(peerId) || this.#pending.has(peerId)
  }

  /** Call it after each computation of the routes. */
  review(): void {
    const { routes, isUp, probe, clock } = this.#deps
    const peerIds = [...routes.routes().keys(), ...this.#logged.keys(), ...this.#pending.keys()]
    for (const peerId of new Set(peerIds)) {
      const state = this.#stateOf(peerId)
      if (!isUp(peerId)) this.forget(peerId)
      else if (state === (this.#logged.get(peerId) ?? DIRECT)) this.#pending.delete(peerId)
      else if (state !== this.#pending.get(peerId)?.state) {
        this.#pending.set(peerId, { state, sinceMs: clock.nowMs() })
        probe(peerId)
      }
    }
  }

  /** A probe of the peer has ended, with or without an answer. */
  handleProbed(peerId: string): void {
    const pending = this.#pending.get(peerId)
    if (pending === undefined || pending.state !== this.#stateOf(peerId)) return
    const { state, sinceMs } = pending
    const path = this.#deps.pathTo(peerId)
    const answersMs = [path?.lastAckMs, path?.lastStreamMs]
    if (state !== DIRECT) answersMs.push(path?.lastIndirectMs)
    if (!answersMs.some((atMs) => (atMs ?? -Infinity) >= sinceMs)) return
    this.#pending.delete(peerId)
    if (state === DIRECT) this.#logged.delete(peerId)
    else this.#logged.set(peerId, state)
    const { log, routes, nameOf } = this.#deps
    const text = `queries to ${nameOf(peerId)} ${this.#textOf(peerId)}`
    log.info({ peerId, ...routes.routeTo(peerId) }, text)
  }

  forget(peerId: string): void {
    this.#logged.delete(peerId)
    this.#pending.delete(peerId)
  }

  /** Leaves out the round trips, which change all the time. */
  #stateOf(peerId: string): string {
    const { routes } = this.#deps
    const route = routes.routeTo(peerId)
    if (route === null) return routes.isBroken(peerId) ? 'no route' : DIRECT
    return `${route.directMs === null ? 'detour' : 'shortcut'} ${route.via}`
  }

  #textOf(peerId: string): string {
    const { routes, nameOf } = this.#deps
    const route = routes.routeTo(peerId)
    if (route === null)
      return routes.isBroken(peerId)
        ? 'have lost their detour, and the direct path is broken'
        : 'go directly again'
    const { via, totalMs, directMs } = route
    const gain =
      directMs === null
        ? 'the direct path is broken'
        : `${Math.round(totalMs)} ms instead of ${Math.round(directMs)} ms`
    return `go via ${nameOf(via)}: ${gain}`
  }
}
