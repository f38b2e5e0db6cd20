/**
 * Brings this node up to date about one database, which may have been created or dropped a moment
 * ago. It asks the nodes that serve all databases of a server, and they ask their servers.
 */
import { pause, waitAtMost, type Clock } from '../../base/time/clock.ts'
import type { MemberRecord } from '../../mesh/membership/core/types.ts'
import { offerIn } from '../copies/remote-copies.ts'
import type { Databases } from '../databases.ts'
import { ABSENCES, readFinding, type Absence, type Finding } from './wire.ts'

/** A silent server or peer delays a client this long if its database is served, and else longer. */
const SERVED_WAIT_MS = 1_000
export const LOOKUP_TIMEOUT_MS = 8_000
/** A peer's load report, which says that the new copy is ready, may come after its record. */
const READY_WAIT_MS = 1_000
const READY_POLL_MS = 10
const PEERS_ASKED_MAX = 16

export interface DatabaseLookupDeps {
  readonly hasServerRoles?: boolean
  readonly databases: Pick<Databases, 'get'>
  /** Asks this node's server; null if the node has no entry `*`. */
  readonly findHere: ((name: string) => Promise<Finding>) | null
  readonly isDiscovered: (name: string) => boolean
  /** The living peers that serve all databases of a server. */
  readonly peers: () => readonly MemberRecord[]
  /** Asks a peer, and fetches its record if that has changed. Never rejects. */
  readonly findAt: (peer: MemberRecord, name: string) => Promise<Finding>
  /** Whether this node is to join a mesh, and has not met any member yet. */
  readonly isUnjoined: () => boolean
  readonly clock: Clock
}

export interface AbsentDatabase {
  readonly absence: Absence
  /** Whether the database would have `roles=server`. */
  readonly hasServerRoles: boolean
}

export class DatabaseLookup {
  readonly #deps: DatabaseLookupDeps

  constructor(deps: DatabaseLookupDeps) {
    this.#deps = deps
  }

  /** Whether this node has an entry `*` with `roles=server`. */
  get hasServerRoles(): boolean {
    return this.#deps.hasServerRoles === true
  }

  /** Whether an entry `*` decides if the database exists. */
  covers(name: string): boolean {
    const { databases, findHere, isDiscovered, peers } = this.#deps
    const database = databases.get(name)
    if (database.catalogEngine !== undefined) return isDiscovered(name)
    if (findHere === null && peers().length === 0) return false
    return database
      .candidates()
      .every(
        ({ offer, member }) =>
          offer.engine === 'postgres' && member.signed.record.allDatabasesOf !== undefined,
      )
  }

  /** Returns null if the mesh has the database, or may have it elsewhere. Never rejects. */
  async find(name: string, timeoutMs = LOOKUP_TIMEOUT_MS): Promise<AbsentDatabase | null> {
    const { databases, clock } = this.#deps
    const findings: Finding[] = []
    let isComplete = false
    const asking = this.#ask(name, findings).then(() => (isComplete = true))
    const untilMs = clock.nowMs() + Math.min(timeoutMs, LOOKUP_TIMEOUT_MS)
    do await waitAtMost(clock, Math.min(SERVED_WAIT_MS, untilMs - clock.nowMs()), asking)
    while (!isComplete && databases.get(name).isUnserved && clock.nowMs() < untilMs)
    const absence = this.#absenceOf(name, isComplete ? findings : [...findings, readFinding(null)])
    return absence && { absence, hasServerRoles: findings.some((one) => one.hasServerRoles) }
  }

  #absenceOf(name: string, findings: readonly Finding[]): Absence | null {
    const { databases, isUnjoined } = this.#deps
    const { isUnserved, primary } = databases.get(name)
    const lacking = findings
      .filter(({ state, isOfPrimary }) => state === 'missing' && isOfPrimary)
      .map(({ system }) => system)
    // A primary overrules a replica that has not replayed the drop yet, and a silent server.
    const states = findings
      .filter(({ isOfPrimary, system }) => isOfPrimary || !lacking.includes(system))
      .map(({ state }) => state)
      .filter((state) => state !== 'unknown' || lacking.length === 0)
    if (states.includes('served')) return isUnserved ? 'unknown' : null
    const absence = ABSENCES.find((one) => states.includes(one)) ?? 'unknown'
    if (primary !== null && lacking.includes(primary.system)) return absence
    const mayBeElsewhere = absence === 'missing' && (primary !== null || isUnjoined())
    return !isUnserved || mayBeElsewhere ? null : absence
  }

  /** Asks the local server and the primary's node. Only if that fails does it ask all. */
  async #ask(name: string, findings: Finding[]): Promise<void> {
    const { databases, findHere, findAt, peers, clock } = this.#deps
    const hasWriter = (): boolean => databases.get(name).hasWriter()
    const isPrimary = (peer: MemberRecord): boolean => offerIn(peer, name)?.role === 'primary'
    if (findHere !== null) findings.push(await findHere(name))
    const primary = findings.some(isServedByPrimary) ? undefined : peers().find(isPrimary)
    if (primary !== undefined) findings.push(await findAt(primary, name))
    if (findings.at(-1)?.state === 'served' && hasWriter()) return
    const writes = ({ databases: offers }: MemberRecord): number =>
      Number(offers.some(({ role }) => role === 'primary'))
    const others = peers()
      .filter(({ peerId }) => peerId !== primary?.peerId)
      .sort((one, other) => writes(other) - writes(one))
      .slice(0, PEERS_ASKED_MAX)
    await Promise.all(others.map(async (peer) => findings.push(await findAt(peer, name))))
    if (!findings.some(isServedByPrimary)) return
    const untilMs = clock.nowMs() + READY_WAIT_MS
    while (!hasWriter() && clock.nowMs() < untilMs) await pause(clock, READY_POLL_MS)
  }
}

function isServedByPrimary({ state, isOfPrimary }: Finding): boolean {
  return state === 'served' && isOfPrimary
}
