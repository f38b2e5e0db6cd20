/**
 * The routes of sessions that have ended. A login continues one of them instead of being placed, so
 * a client that connects for each request is routed like one that stays: its route is reviewed
 * before each transaction.
 */
import type { Access } from '../../engines/engine.ts'
import type { LoginLender } from '../../engines/postgres/links/server-link.ts'
import type { Placed } from './route.ts'

const ROUTES_MAX = 256

export interface LeftRoute {
  /** Equal for sessions with equal hints and rights. */
  readonly key: string
  readonly placed: Placed
  readonly lend: LoginLender
  /** Whether its connections have passed the checks for writes. */
  readonly isWritable: boolean
}

export class LeftRoutes {
  readonly #routes: LeftRoute[] = []

  add(route: LeftRoute): void {
    if (this.#routes.push(route) > ROUTES_MAX) this.#routes.shift()
  }

  /** Each route goes to one session, so that the servers keep their shares. */
  take(key: string, access: Access): LeftRoute | undefined {
    const at = this.#routes.findLastIndex((one) => one.key === key && one.placed.access === access)
    return at < 0 ? undefined : this.#routes.splice(at, 1)[0]
  }
}
