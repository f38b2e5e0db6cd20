/** Reports the changes and round trips of listed PostgreSQL servers, as the mesh does for peers. */
import type { Clock } from '../../base/time/clock.ts'
import type { ListedServer } from '../../databases/listed/listed-server.ts'
import type { ServerEventView } from './views.ts'
import type { LatencyPlane } from '../../mesh/latency/open-latency.ts'
import type { Observation } from '../open-observation.ts'

const ROUND_TRIP_EACH_MS = 10_000

interface Server extends Pick<ListedServer, 'address' | 'ready' | 'roundTripMs'> {
  /** `role` is `replica` for a primary that the node has not chosen, so the report comes first. */
  readonly engine: {
    readonly role: string
    readonly failover: { report(): { readonly state: string } | null }
  }
}

export interface ServerEventsDeps {
  readonly databases: { all(): ReadonlyArray<{ readonly listed: readonly Server[] }> }
  readonly publish: (event: ServerEventView) => void
  readonly onRoundTrip: (address: string, rttMs: number) => void
  readonly clock: Pick<Clock, 'nowMs' | 'wallMs'>
}

export function watchServers({
  databases,
  latency: { service },
  observation,
  clock,
}: Pick<ServerEventsDeps, 'databases' | 'clock'> & {
  readonly latency: Pick<LatencyPlane, 'service'>
  readonly observation: Observation
}): void {
  const { listeners } = observation
  const events = new ServerEvents({
    databases,
    clock,
    publish: (event) => {
      if (event.type === 'server-removed') service.forget(event.node)
      observation.publish(event)
    },
    onRoundTrip: (address, rttMs) => {
      service.handleServerRtt(address, rttMs)
      listeners.notify((listener) => listener.handleServerRtt?.(address, rttMs))
    },
  })
  listeners.add(events)
}

export class ServerEvents {
  readonly #deps: ServerEventsDeps
  /** The servers that have answered once, with the role in which they did so last. */
  readonly #known = new Map<string, { readonly role: string; readonly isUp: boolean }>()
  #roundTripsDueMs = 0

  constructor(deps: ServerEventsDeps) {
    this.#deps = deps
  }

  /** Runs once a second. A server with several databases is up while one of them answers. */
  handleReading(): void {
    const { databases, clock, onRoundTrip } = this.#deps
    const all = databases.all().flatMap(({ listed }) => listed)
    const servers = Map.groupBy(all, ({ address }) => address)
    for (const address of this.#known.keys()) {
      if (servers.has(address)) continue
      this.#known.delete(address)
      this.#publish('server-removed', address, 'is no longer listed')
    }
    const isDue = clock.nowMs() >= this.#roundTripsDueMs
    if (isDue) this.#roundTripsDueMs = clock.nowMs() + ROUND_TRIP_EACH_MS
    for (const [address, copies] of servers) {
      const { engine, roundTripMs = null } = copies.find(({ ready }) => ready) ?? {}
      const isPrimary = engine?.failover.report()?.state === 'primary'
      this.#handleRole(address, isPrimary ? 'primary' : (engine?.role ?? null))
      if (isDue && roundTripMs !== null) onRoundTrip(address, roundTripMs)
    }
  }

  /** `role` is null for a server that does not answer. */
  #handleRole(address: string, role: string | null): void {
    const last = this.#known.get(address)
    if (role === null) {
      if (last?.isUp !== true) return
      this.#known.set(address, { ...last, isUp: false })
      return this.#publish('server-failed', address, `does not answer; it was a ${last.role}`)
    }
    this.#known.set(address, { role, isUp: true })
    if (last === undefined) return this.#publish('server-joined', address, `answers as a ${role}`)
    if (!last.isUp) this.#publish('server-returned', address, `answers again, as a ${role}`)
    const type = role === 'primary' ? 'server-promoted' : 'server-demoted'
    if (role !== last.role) this.#publish(type, address, `has become a ${role}`)
  }

  #publish(type: ServerEventView['type'], node: string, text: string): void {
    const { publish, clock } = this.#deps
    const reason = `the server ${node} ${text}`
    publish({ type, atWallMs: clock.wallMs(), node, isListed: true, reason })
  }
}
