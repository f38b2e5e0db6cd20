/**
 * Connections for one session on PostgreSQL servers, from the server that its settings and the load
 * of the mesh allow. A connection that the session keeps between transactions is left when it does
 * not fit any more.
 */
import type { PostgresEngine } from '../../../engines/postgres/engine-options.ts'
import type { ServerLink } from '../../../engines/postgres/links/server-link.ts'
import type { RouteHints } from '../../../sql/hints.ts'
import type { PostgresInspection } from '../inspection.ts'
import type { RouteReport } from '../../../query-protocol/wire/types.ts'
import { type LinkRequest, type LinkSource, localLinks } from '../relay/link-source.ts'
import { StatementAccess } from '../relay/statement-access.ts'

export interface MeshLinksParts {
  readonly inspection: PostgresInspection
  readonly database: string
  /** The same object as long as they are the same. */
  readonly hints: () => Partial<RouteHints>
  /** Whether each transaction is to be placed anew, and told of. */
  readonly isExplaining: () => boolean
  readonly handleRoute: (route: RouteReport) => void
}

/** After these times the load of the mesh is looked at again; a session is not to go to and fro. */
const LOOK_MS = 250
const LOOK_AGAIN_MS = 3_000
/** Statements on databases without a local server, by node and database. */
const statementsElsewhere = new WeakMap<PostgresInspection, Map<string, StatementAccess>>()

export class MeshLinks implements LinkSource {
  readonly #parts: MeshLinksParts
  readonly statements: StatementAccess
  #isSplit = true
  #hints: Partial<RouteHints> | null = null
  #lookedAtMs = -Infinity

  constructor(parts: MeshLinksParts) {
    this.#parts = parts
    this.statements = statementsFor(parts)
  }

  isSplit(): boolean {
    const { inspection, database } = this.#parts
    const hints = this.#parts.hints()
    const nowMs = inspection.clock.nowMs()
    const lookMs = this.#isSplit ? LOOK_AGAIN_MS : LOOK_MS
    if (hints !== this.#hints || nowMs - this.#lookedAtMs > lookMs) {
      this.#hints = hints
      this.#lookedAtMs = nowMs
      this.#isSplit = inspection.postgresServers.isSplit(database, hints)
    }
    return this.#isSplit
  }

  /** @throws MeshError */
  async take({ access, receiver, signal }: LinkRequest): Promise<ServerLink> {
    const { inspection, database, handleRoute } = this.#parts
    const hints = this.#parts.hints()
    const isSplit = this.isSplit()
    const request = { database, access, hints, receiver, signal }
    const { link, route } = await inspection.postgresServers.take(request)
    handleRoute(route)
    return new PlacedLink(link, () => {
      if (this.#parts.isExplaining() || hints !== this.#parts.hints()) return false
      // Nobody looks at statements any more, so that writes would come here as well.
      return !isSplit || this.isSplit()
    })
  }
}

function statementsFor({ inspection, database }: MeshLinksParts): StatementAccess {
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

/** Passes everything on, and returns to the session only while its place is right. */
class PlacedLink implements ServerLink {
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
