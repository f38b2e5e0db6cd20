/**
 * Visits one seed or absent member: dials its addresses, and syncs with the node that answers.
 *
 * A name (`dns:mesh.local:7400`) stands for all its current addresses, as with a headless service.
 * Some of them are dialled at once, drawn anew each time.
 */
import { isIP } from 'node:net'
import type { Random } from '../../../base/core/random.ts'
import { RecentMap } from '../../../base/core/recent-map.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { type HostPort, readHostPort, writeHostPort } from '../../../base/options/values.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { familyOf } from '../../transport/libp2p/connections/address.ts'
import { isDnsaddr } from '../../transport/libp2p/connections/named-addresses.ts'
import type { JoinWarnings } from './join-warnings.ts'
import type { KnownMembers } from './known-members.ts'

/** Addresses of one name dialled at once. */
const NAMED_AT_ONCE = 8
const ADDRESSES_MAX = 1_024
const NAME_PREFIX = 'dns:'
const SEED_NEXT_STEP =
  'Start the node there, or correct --seed; its port must be open to this host for tcp and udp, and that of this node to it.'

export interface VisitsDeps extends Omit<KnownMembers, 'absent'> {
  readonly retryMsMax: number
  /** Returns the PeerId that the connection proved. */
  readonly dial: (address: string, signal: AbortSignal) => Promise<string>
  readonly sync: (peerId: string) => Promise<boolean>
  /** Returns the IP addresses of a name; rejects when it has none, or after a while. */
  readonly resolve: (host: string) => Promise<readonly string[]>
  readonly selfPeerId: string
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}

export interface Contact {
  readonly addresses: readonly string[]
  readonly kind: 'seed' | 'remembered member'
  /** Set once the seed has turned out to be this node. */
  isSelf?: true
}

export interface Manner {
  /** Whether to leave out the addresses that lead to a member which is here already. */
  readonly seeksStrangers: boolean
  /** Whether a seed that does not answer gets a warning. */
  readonly warns: boolean
}

interface Visit extends Manner {
  /** The joins that were logged before this visit. Visits that overlap are one join. */
  readonly joinsBefore: number
}

interface Failure {
  readonly seed: string
  readonly code?: string | undefined
  readonly nextStep?: string | undefined
}

/** The member that is at an address for as long as it keeps its run. */
interface Occupant {
  readonly peerId: string
  readonly run: string | null
  readonly untilMs: number
}

export class Visits {
  readonly #deps: VisitsDeps
  readonly #signal: AbortSignal
  readonly #warnings: JoinWarnings
  readonly #occupants = new RecentMap<string, Occupant>(ADDRESSES_MAX)
  /** The addresses of absent members at which another node has been reported. */
  readonly #takenOver = new RecentMap<string, true>(ADDRESSES_MAX)
  /** The number of joins that were logged. */
  #joins = 0
  readonly counters = { doorsTried: 0, doorsAnswered: 0 }

  constructor(deps: VisitsDeps, signal: AbortSignal, warnings: JoinWarnings) {
    this.#deps = deps
    this.#warnings = warnings
    this.#signal = signal
  }

  /** Returns whether a node has answered. Never rejects. */
  async visit(contact: Contact, given: Manner): Promise<boolean> {
    const manner: Visit = { ...given, joinsBefore: this.#joins }
    const name = nameOf(contact)
    if (name !== null) return await this.#visitNamed(contact, name, manner)
    for (const address of contact.addresses) {
      // A name that has moved to another host is a new door.
      const places = manner.seeksStrangers ? await this.#placesOf(address) : []
      if (places.some((place) => this.#isOccupied(place))) continue
      if (await this.#joinThrough(contact, address, manner, places)) return true
    }
    return false
  }

  async #visitNamed(contact: Contact, { host, port }: HostPort, manner: Visit): Promise<boolean> {
    const { resolve, random } = this.#deps
    let hosts: readonly string[]
    try {
      hosts = await resolve(host)
    } catch (error) {
      const message = `the seed ${host} has no address: ${errorMessage(error)}`
      this.#logFailure(contact, manner, { seed: host }, message)
      return false
    }
    const drawn = hosts
      .map((one) => ({ address: writeHostPort({ host: one, port }), at: random() }))
      .filter(({ address }) => !manner.seeksStrangers || !this.#isOccupied(address))
      .sort((one, other) => one.at - other.at)
      .slice(0, NAMED_AT_ONCE)
    const answers = drawn.map(({ address }) => this.#joinThrough(contact, address, manner))
    return (await Promise.all(answers)).includes(true)
  }

  /** Returns what an address stands for now: the IP addresses of its name, or else itself. */
  async #placesOf(address: string): Promise<readonly string[]> {
    const named = hostNameIn(address)
    // The dial reports a name that has no address.
    const all = named === null ? [] : await this.#deps.resolve(named.host).catch(() => [])
    const hosts = all.filter((host) => [0, isIP(host)].includes(familyOf(address)))
    if (named === null || hosts.length === 0) return [address]
    return hosts.map((host) => writeHostPort({ host, port: named.port }))
  }

  #isOccupied(address: string): boolean {
    const { runOf, memberAt, clock } = this.#deps
    const known = this.#occupants.get(address)
    const holds = known !== undefined && known.run !== null && known.run === runOf(known.peerId)
    if (holds && clock.nowMs() < known.untilMs) return true
    const peerId = memberAt(address)
    if (peerId === undefined) return false
    this.#occupants.set(address, { peerId, run: runOf(peerId), untilMs: Infinity })
    return true
  }

  async #joinThrough(
    contact: Contact,
    address: string,
    manner: Visit,
    places: readonly string[] = [],
  ): Promise<boolean> {
    if (this.#signal.aborted) return false
    const { dial, sync, runOf, log, selfPeerId } = this.#deps
    const { kind } = contact
    this.counters.doorsTried++
    try {
      const peerId = await dial(address, this.#signal).catch((error: unknown) => {
        if (error instanceof MeshError && error.details['self'] === true) return selfPeerId
        throw error
      })
      const wasPresent = runOf(peerId) !== null
      const isSynced = peerId !== selfPeerId && (await sync(peerId))
      this.#note(contact, peerId, [address, ...places])
      if (peerId === selfPeerId) return false
      const what = isSynced
        ? `joined through ${kind} ${address}`
        : `${kind} ${address} answered the dial but not the sync`
      // A node that is stopping answers too.
      const isPresent = runOf(peerId) !== null
      // A starting node may hear from its seed a moment before its own dial succeeds.
      const isStranger = !wasPresent || (this.#joins === 0 && !manner.seeksStrangers)
      const isJoin = isSynced && isPresent && isStranger && this.#joins === manner.joinsBefore
      if (isJoin) this.#joins++
      const isNews = isSynced ? isJoin : isPresent || (kind === 'seed' && !manner.seeksStrangers)
      log[isNews ? 'info' : 'debug']({ seed: address, peerId }, what)
      if (isSynced) this.counters.doorsAnswered++
      return isSynced
    } catch (error) {
      const { code, nextStep } =
        error instanceof MeshError ? error : { code: undefined, nextStep: undefined }
      if (error instanceof MeshError && error.details['isOtherNode'] === true)
        this.#logTakenOver(contact, address)
      const isSilentSeed = kind === 'seed' && code === 'ERR_PEER_UNREACHABLE'
      this.#logFailure(
        contact,
        manner,
        { seed: address, code, nextStep: isSilentSeed ? SEED_NEXT_STEP : nextStep },
        `${kind} ${address} is not reachable: ${errorMessage(error)}`,
      )
      return false
    }
  }

  /** Remembers who has answered at addresses that it may not announce, as behind NAT. */
  #note(contact: Contact, peerId: string, addresses: readonly string[]): void {
    const { runOf, aliveCount, retryMsMax, selfPeerId, clock } = this.#deps
    // A name may lead to a load balancer. All members together try that once in `retryMsMax`.
    const isNamed = hasHostName(contact)
    const untilMs = isNamed ? clock.nowMs() + retryMsMax * (1 + aliveCount()) : Infinity
    for (const address of addresses)
      this.#occupants.set(address, { peerId, run: runOf(peerId), untilMs })
    if (peerId === selfPeerId && !isNamed) contact.isSelf = true
  }

  /** Tells once why a node at a member's former address stays out. Freed addresses are no fault. */
  #logTakenOver({ kind }: Contact, address: string): void {
    const { log, memberAt } = this.#deps
    if (kind === 'seed' || memberAt(address) !== undefined || this.#takenOver.get(address)) return
    this.#takenOver.set(address, true)
    log.info(
      { seed: address },
      `a different node answers at the remembered address ${address}, so this node does not join it; if it belongs to this mesh, start it with --seed or --join`,
    )
  }

  /** Warns only while the node is alone, and of what a person must mend: a seed, or the key. */
  #logFailure({ kind }: Contact, { warns }: Manner, fields: Failure, message: string): void {
    if (this.#signal.aborted) return
    const { log, aliveCount } = this.#deps
    const needsPerson = kind === 'seed' || fields.code === 'ERR_CLUSTER_KEY'
    if (needsPerson && warns && aliveCount() === 0) this.#warnings.warn(fields, message)
    else log.debug(fields, message)
  }
}

export function hasHostName(contact: Contact): boolean {
  const [first = ''] = contact.addresses
  return nameOf(contact) !== null || hostNameIn(first) !== null || isDnsaddr(first)
}

function nameOf({ addresses: [address = ''] }: Contact): HostPort | null {
  return address.startsWith(NAME_PREFIX) ? readHostPort(address.slice(NAME_PREFIX.length)) : null
}

function hostNameIn(address: string): HostPort | null {
  const [, host, port] = /^\/dns[46]?\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? []
  const given = host === undefined ? readHostPort(address) : { host, port: Number(port) }
  return given !== null && isIP(given.host) === 0 ? given : null
}
