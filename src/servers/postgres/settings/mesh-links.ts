/**
 * Takes connections for one session from the PostgreSQL server that its settings and the load of
 * the mesh allow. A connection held between transactions is released when it no longer fits.
 */
import type { PostgresEngine } from '../../../engines/postgres/engine-options.ts'
import type { ServerLink } from '../../../engines/postgres/links/server-link.ts'
import type { RouteHints } from '../../../sql/hints.ts'
import type { PostgresInspection } from '../inspection.ts'
import type { RouteReport } from '../../../query-protocol/wire/types.ts'
import { type LinkRequest, type LinkSource, localLinks } from '../relay/link-source.ts'
import { StatementAccess } from '../relay/statement-access.ts'

export interface MeshLinksDeps {
  readonly inspection: PostgresInspection
  readonly database: string
  /** Returns the route hints. The object stays the same until they change. */
  readonly hints: () => Partial<RouteHints>
  /** Whether each transaction must be routed anew, and its route reported. */
  readonly isExplaining: () => boolean
  readonly handleRoute: (route: RouteReport) => void
}

/** Intervals for rechecking the load. A split session waits longer, so that it does not flap. */
const RECHECK_MS = 250
const RECHECK_SPLIT_MS = 3_000
/** Classifiers for databases without a local server, by node and database. */
const statementsElsewhere = new WeakMap<PostgresInspection, Map<string, StatementAccess>>()

export class MeshLinks implements LinkSource {
  readonly #deps: MeshLinksDeps
  readonly statements: StatementAccess
  #isSplit = true
  #hints: Partial<RouteHints> | null = null
  #checkedAtMs = -Infinity

  constructor(deps: MeshLinksDeps) {
    this.#deps = deps
    this.statements = statementsFor(deps)
  }

  isSplit(): boolean {
    const { inspection, database } = this.#deps
    const hints = this.#deps.hints()
    const nowMs = inspection.clock.nowMs()
    const recheckMs = this.#isSplit ? RECHECK_SPLIT_MS : RECHECK_MS
    if (hints !== this.#hints || nowMs - this.#checkedAtMs > recheckMs) {
      this.#hints = hints
      this.#checkedAtMs = nowMs
      this.#isSplit = inspection.postgresServers.isSplit(database, hints)
    }
    return this.#isSplit
  }

  /** @throws MeshError */
  async take({ access, receiver, signal }: LinkRequest): Promise<ServerLink> {
    const { inspection, database, handleRoute } = this.#deps
    const hints = this.#deps.hints()
    const isSplit = this.isSplit()
    const request = { database, access, hints, receiver, signal }
    const { link, route } = await inspection.postgresServers.take(request)
    handleRoute(route)
    return new RoutedLink(link, () => {
      if (this.#deps.isExplaining() || hints !== this.#deps.hints()) return false
      // Once the split ends, statements are not classified, so writes would reach this server.
      return !isSplit || this.isSplit()
    })
  }
}

function statementsFor({ inspection, database }: MeshLinksDeps): StatementAccess {
  const engine = inspection.engineOf(database)
  if (engine?.kind === 'postgres') return localLinks(engine as PostgresEngine).statements
  let known = statementsElsewhere.get(inspection)
  if (known === undefined) statementsElsewhere.set(inspection, (known = new Map()))
  let statements = known.get(database)
  if (statements === undefined) {
    statements = new StatementAccess((sql) => inspection.postgresServers.classify(database, sql))
    known.set(database, statements)
  }
  return statements
}

/** Wraps a link, and lets the session unpark it only while its target still fits. */
class RoutedLink implements ServerLink {
  readonly #link: ServerLink
  readonly fits: () => boolean
  readonly state: ServerLink['state']

  constructor(link: ServerLink, fits: () => boolean) {
    this.#link = link
    this.fits = fits
    this.state = link.state
  }

  write(messages: Buffer): boolean {
    return this.#link.write(messages)
  }

  pause(): void {
    this.#link.pause()
  }

  resume(): void {
    this.#link.resume()
  }

  cancel(): void {
    this.#link.cancel()
  }

  park(): void {
    this.#link.park()
  }

  unpark(): boolean {
    if (!this.#link.unpark()) return false
    if (this.fits()) return true
    this.#link.release('clean')
    return false
  }

  pin(): boolean {
    return this.#link.pin()
  }

  unpin(): void {
    this.#link.unpin()
  }

  release(state: 'clean' | 'dirty' | 'broken'): void {
    this.#link.release(state)
  }
}
