/**
 * Decides which copy of a database takes its writes, when copies are servers that fail over by
 * themselves, like PostgreSQL's.
 *
 * A server that calls itself a primary proves little: it may be the old primary after a failover, a
 * copy restored from a backup, or another system behind a wrong address. So the **primary in use**
 * keeps the writes. Another server takes over only if this node, or a member that reported to it,
 * has seen it as a replica of the same system, and if it has a higher timeline, which PostgreSQL
 * starts with each promotion. All other servers that call themselves primary are refused, with the
 * reason.
 *
 * Every member announces which primary it knows, so that newcomers learn of failovers they have not
 * seen. Two such claims are ordered by `isNewer`, in the same way everywhere, so that all members
 * end with the same one. What a node knows survives its restart (`memory`). A node that starts does
 * not write to its own server before it has heard the others, or waited for them for
 * `START_HOLD_MS`: its server may have been replaced meanwhile.
 *
 * A node that lists servers watches them itself, and chooses among them by the same rules. It
 * announces only the promotions that it has seen, so that no member writes to an earlier timeline.
 *
 * Times are wall-clock times, because members compare them.
 */
import type {
  ServerReport,
  PrimaryInUse,
  SeenPromotion,
} from '../../../mesh/membership/core/types.ts'
import { ListedEvidence, type ListedState } from './listed-evidence.ts'

export interface RoleReport {
  readonly peerId: string
  readonly name: string
  /** Null while the member's server does not answer or does not report its state. */
  readonly server: ServerReport | null
  /** The primary in use, as far as that member knows. */
  readonly inUse: PrimaryInUse | null
  /** Only the primary before can have given the server its timeline, as in a handover. */
  readonly isTimelineGranted?: boolean
  /** The member takes its own PostgreSQL server for the one that `inUse` names. */
  readonly takesWrites?: boolean
}

export type Refusal =
  /** This node has just started, and has not heard the others yet. */
  | 'starting'
  /** The server's timeline is older than that of the primary in use. */
  | 'replaced'
  /** The server has the timeline of the primary in use, but is another server. */
  | 'twin'
  /** The server was never seen as a replica of the primary in use. */
  | 'stranger'
  /** The server belongs to another system. */
  | 'other-system'
  /** Several servers take writes, and this is not one of them (equal-writers.ts). */
  | 'other-cluster'
  /** A later timeline exists, whose primary this node does not see. */
  | 'outdated'
  /** Several listed servers call themselves primary, and none was ever chosen. */
  | 'undecided'
  /** Another listed server has commits that this one lacks. */
  | 'behind'

/** A server that was seen as a replica. */
export interface SeenReplica {
  readonly peerId: string
  readonly startedUs: number
  /** False if the server only replayed an archive and never streamed from a primary. */
  readonly hadReceiver: boolean
}

/** The state that a node saves across restarts. */
export interface PrimaryMemory {
  readonly inUse: PrimaryInUse
  /** Replicas of the same system, at most one a member. */
  readonly replicas: readonly SeenReplica[]
  /** Members in front of the same server as the primary in use. */
  readonly companions: readonly string[]
  /** The system that the one in use has replaced without an operator's command. */
  readonly formerSystem?: string
  /** Members whose DuckDB file was a primary while the primary in use was running. */
  readonly clones?: readonly string[]
}

export const START_HOLD_MS = 5_000
/** Bounds the remembered replicas, since the addresses behind a name may change for ever. */
const REPLICAS_MAX = 256

/** Whether a copy's identifier is the `host:port` of a listed server. No PeerId has a colon. */
export function isListed(peerId: string): boolean {
  return peerId.includes(':')
}

interface Copy {
  readonly peerId: string
  readonly name: string
  /** The last report of the server, also while it is down. */
  readonly server: ServerReport | null
  /** True if the copy's node is in the mesh and its server answers. */
  readonly isUp: boolean
  readonly isPresent: boolean
  readonly isTimelineGranted?: boolean
}

export class PrimaryChoice {
  readonly #selfPeerId: string
  readonly #copies = new Map<string, Copy>()
  #inUse: PrimaryInUse | null
  readonly #replicas: Map<string, SeenReplica>
  readonly #companions: Set<string>
  /** End of the hold on local writes: Infinity until this node has joined, null once over. */
  #heldUntilMs: number | null = Infinity
  #hasHeardOthers = false
  #promotion: SeenPromotion | null = null
  readonly #evidence = new ListedEvidence()
  /** The listed servers that were refused as primaries while the one in use worked. */
  readonly #rivals = new Set<string>()
  readonly #clones: Set<string>
  #formerSystem: string | undefined

  constructor(selfPeerId: string, memory: PrimaryMemory | null = null) {
    this.#selfPeerId = selfPeerId
    this.#inUse = memory?.inUse ?? null
    this.#replicas = new Map(memory?.replicas.map((replica) => [replica.peerId, replica]))
    this.#companions = new Set(memory?.companions)
    this.#clones = new Set(memory?.clones)
    this.#formerSystem = memory?.formerSystem
  }

  get inUse(): PrimaryInUse | null {
    return this.#inUse
  }

  /** The latest promotion that a member has announced, unless an operator has chosen since. */
  get promotion(): SeenPromotion | null {
    return (this.#promotion?.term ?? 0) < (this.#inUse?.term ?? 0) ? null : this.#promotion
  }

  /** Returns whether the promotion is news. */
  handlePromotion(promotion: SeenPromotion): boolean {
    const { term = -1, timeline = 0 } = this.#promotion ?? {}
    const isNews = promotion.term === term ? promotion.timeline > timeline : promotion.term > term
    if (isNews) this.#promotion = promotion
    return isNews
  }

  /** False while no server that may take writes answers. */
  get isPrimaryUp(): boolean {
    return [...this.#copies.keys()].some((peerId) => this.takesWrites(peerId))
  }

  get memory(): PrimaryMemory | null {
    return this.#inUse === null
      ? null
      : {
          inUse: this.#inUse,
          replicas: [...this.#replicas.values()],
          companions: [...this.#companions],
          ...(this.#formerSystem !== undefined && { formerSystem: this.#formerSystem }),
          ...(this.#clones.size > 0 && { clones: [...this.#clones] }),
        }
  }

  /** Why a server that calls itself a primary gets no write; null when it may get some. */
  refusalOf(peerId: string): Refusal | null {
    const copy = this.#copies.get(peerId)
    const server = copy?.server ?? null
    if (copy === undefined || server?.state !== 'primary') return null
    if (this.#isOwn(peerId) && this.#heldUntilMs !== null) return 'starting'
    const inUse = this.#inUse
    if (this.#isBehind(peerId) && server.system === (inUse ?? server).system) return 'behind'
    if (inUse === null && isListed(peerId))
      return this.#isLeftBehind(server) ? 'outdated' : 'undecided'
    if (inUse === null) return null
    if (server.system !== inUse.system) return 'other-system'
    if (server.timeline < inUse.timeline) return 'replaced'
    if (isEarlier(server, this.promotion)) return 'outdated'
    if (this.#isInUse(copy) || this.#standsIn(copy)) return null
    return server.timeline === inUse.timeline ? 'twin' : 'stranger'
  }

  /** Whether a DuckDB file is a copy of the primary in use, and was served beside that primary. */
  isClone(peerId: string): boolean {
    return this.#clones.has(peerId) && this.refusalOf(peerId) === 'twin'
  }

  takesWrites(peerId: string): boolean {
    const copy = this.#copies.get(peerId)
    return copy?.isUp === true && isPrimary(copy) && this.refusalOf(peerId) === null
  }

  /** True if the copy's node is in the mesh and its server answers. */
  isUp(peerId: string): boolean {
    return this.#copies.get(peerId)?.isUp === true
  }

  nameOf(peerId: string): string | null {
    return this.#copies.get(peerId)?.name ?? null
  }

  /** Takes the state of a local or remote copy, and the primary that its member knows. */
  handleCopy(nowMs: number, { server, inUse, takesWrites, ...copy }: RoleReport): void {
    const { peerId } = copy
    const known = this.#copies.get(peerId)?.server ?? null
    const isUp = server !== null
    this.#copies.set(peerId, { ...copy, server: server ?? known, isUp, isPresent: true })
    if (peerId !== this.#selfPeerId && inUse !== null) {
      this.#hasHeardOthers = true
      if (this.#heldUntilMs !== Infinity) this.#heldUntilMs = null
      const own = this.#inUse
      if (own === null || isNewer(inUse, own) || outdatesListed(inUse, own)) this.#replace(inUse)
      // The node that the claim names may have left before this one could compare the servers.
      const isSameClaim = inUse.peerId === this.#inUse?.peerId && !isNewer(this.#inUse, inUse)
      if (
        isSameClaim &&
        takesWrites === true &&
        server?.timeline === inUse.timeline &&
        !this.#copies.has(inUse.peerId)
      )
        this.#companions.add(peerId)
    }
    this.#settle(nowMs)
  }

  /** Takes the states of all listed servers, before `handleCopy` gets them one by one. */
  handleListed(states: readonly ListedState[]): void {
    this.#evidence.handleStates(states, (peerId, { system, timeline, startedUs }) => {
      const inUse = this.#inUse
      if (inUse?.system !== system) return timeline
      // A failover tool may promote a replica that is behind another.
      const wasReplica = [...this.#replicas.values()].some(
        (seen) =>
          seen.hadReceiver &&
          seen.peerId !== inUse.peerId &&
          (seen.startedUs === startedUs || seen.peerId === peerId),
      )
      return wasReplica || timeline < inUse.timeline ? null : inUse.timeline
    })
    if (this.#inUse !== null) this.#evidence.compareWith(this.#inUse.system)
    for (const peerId of [...this.#replicas.keys(), ...this.#copies.keys()]) {
      if (!isListed(peerId) || this.#evidence.at(peerId) !== undefined) continue
      if (peerId !== this.#inUse?.peerId) this.#copies.delete(peerId)
      if (this.#replicas.size > REPLICAS_MAX) this.#replicas.delete(peerId)
      this.#rivals.delete(peerId)
      this.#companions.delete(peerId)
    }
  }

  #isBehind(peerId: string): boolean {
    return this.#evidence.isBehind(peerId, this.#formerSystem)
  }

  /** The member failed or left, or serves the database no more. */
  handleGone(nowMs: number, peerId: string): void {
    const copy = this.#copies.get(peerId)
    if (copy === undefined) return
    this.#copies.set(peerId, { ...copy, isUp: false, isPresent: false })
    this.#settle(nowMs)
  }

  /** This node has joined the mesh, or found nobody. */
  handleJoined(nowMs: number): void {
    if (this.#heldUntilMs !== Infinity) return
    const hasOthers = [...this.#replicas.keys()].some((peerId) => !this.#isOwn(peerId))
    this.#heldUntilMs = hasOthers && !this.#hasHeardOthers ? nowMs + START_HOLD_MS : null
    this.#settle(nowMs)
  }

  /**
   * An operator makes this copy's server the primary in use. Returns false when it does not call
   * itself a primary.
   */
  choose(nowMs: number, peerId: string): boolean {
    const copy = this.#copies.get(peerId)
    if (copy?.server?.state !== 'primary' || !copy.isUp) return false
    this.#heldUntilMs = null
    this.#formerSystem = undefined
    this.#evidence.accept(peerId)
    this.#take(nowMs, copy, copy.server, true)
    this.#settle(nowMs)
    return true
  }

  /**
   * Chooses a listed server if none is in use, or a member has seen a later promotion. Of two that
   * could be the primary it takes neither: one may be an old primary, or the other a restored copy.
   */
  chooseAmongListed(nowMs: number): void {
    const { promotion } = this
    if (this.#heldUntilMs !== null) return
    if (this.#inUse !== null) this.#findSuccessor(nowMs, this.#inUse)
    if (this.#inUse !== null && !isEarlier(this.#inUse, promotion)) return
    const system =
      this.#inUse?.system ??
      [...this.#listed('standby'), ...this.#listed('recovering')][0]?.server.system
    const [only, ...others] = this.#listed('primary').filter(
      ({ server }) => server.system === (system ?? server.system) && !this.#isLeftBehind(server),
    )
    if (
      only === undefined ||
      this.#isBehind(only.peerId) ||
      others.some(({ server }) => server.startedUs !== only.server.startedUs)
    )
      return
    this.#take(nowMs, only, only.server)
    // This node passes the promotion on, also after its witness has left.
    if (promotion?.system === only.server.system && promotion.timeline === only.server.timeline)
      this.#replace({
        ...(this.#inUse as PrimaryInUse),
        term: promotion.term,
        foundedMs: promotion.foundedMs,
      })
    this.#settle(nowMs)
  }

  /** Follows a listed primary that has a new address, or was upgraded or rebuilt. */
  #findSuccessor(nowMs: number, inUse: PrimaryInUse): void {
    if (!isListed(inUse.peerId)) return
    const primaries = this.#listed('primary')
    const working = primaries.find(({ peerId }) => this.takesWrites(peerId))
    const holder = this.#evidence.at(inUse.peerId)
    for (const { peerId } of this.#listed('standby')) this.#rivals.delete(peerId)
    if (working !== undefined) {
      for (const { peerId } of primaries)
        if (this.takesWrites(peerId)) this.#rivals.delete(peerId)
        else this.#rivals.add(peerId)
      if (holder === undefined)
        this.#replace({ ...inUse, peerId: working.peerId, name: working.name })
      return
    }
    const only = primaries.find((copy) => this.#isInUse(copy)) ?? primaries[0]
    if (only === undefined || this.#rivals.has(only.peerId) || this.#isBehind(only.peerId)) return
    const { peerId, name, server } = only
    if (primaries.some((other) => other.server.startedUs !== server.startedUs)) return
    if (isEarlier(server, inUse) || this.#isLeftBehind(server)) return
    // A primary that is down may only restart, and a member may know of its successor.
    if (holder?.server === null || isEarlier(inUse, this.promotion) || this.isPrimaryUp) return
    const isUnopposed = this.#evidence.isUnopposed(server)
    if (server.system !== inUse.system) {
      if (isUnopposed && !this.#mayPeersHave(inUse.system)) this.#takeSystem(nowMs, only, server)
    } else if (holder === undefined) {
      if (server.timeline === inUse.timeline) this.#replace({ ...inUse, peerId, name })
      else if (isUnopposed) this.#take(nowMs, only, server)
    }
    this.#settle(nowMs)
  }

  #mayPeersHave(system: string): boolean {
    return [...this.#copies.values()].some(
      ({ peerId, isPresent, server }) =>
        !isListed(peerId) && isPresent && (server?.system ?? system) === system,
    )
  }

  #takeSystem(nowMs: number, copy: Copy, server: ServerReport): void {
    const { promotion } = this
    this.#formerSystem = this.#inUse?.system
    this.#take(nowMs, copy, server, true)
    // With a higher term, this node would ignore the later promotions that the member sees.
    if (promotion?.system === server.system)
      this.#replace({
        ...(this.#inUse as PrimaryInUse),
        term: promotion.term,
        foundedMs: promotion.foundedMs,
      })
  }

  #listed(state: ServerReport['state']): Array<Copy & { readonly server: ServerReport }> {
    return [...this.#copies.values()].flatMap(({ server, ...copy }) =>
      copy.isUp && server?.state === state && isListed(copy.peerId) ? [{ ...copy, server }] : [],
    )
  }

  #isLeftBehind(primary: ServerReport): boolean {
    return (
      isEarlier(primary, this.promotion) ||
      this.#listed('standby').some(({ server }) => isEarlier(primary, server))
    )
  }

  nextDeadlineMs(): number | null {
    return this.#heldUntilMs === Infinity ? null : this.#heldUntilMs
  }

  handleTimeout(nowMs: number): void {
    if (this.#heldUntilMs === null || nowMs < this.#heldUntilMs) return
    this.#heldUntilMs = null
    this.#settle(nowMs)
  }

  #settle(nowMs: number): void {
    for (const copy of this.#copies.values()) if (copy.isUp) this.#judge(nowMs, copy)
    const system = this.#inUse?.system
    for (const { peerId, server, isUp } of this.#copies.values()) {
      if (!isUp || server === null || server.state === 'primary' || server.system !== system)
        continue
      const { startedUs, state } = server
      const seen = this.#replicas.get(peerId)
      const hadReceiver = state === 'standby' || (seen?.startedUs === startedUs && seen.hadReceiver)
      if (seen?.startedUs !== startedUs || seen.hadReceiver !== hadReceiver)
        this.#replicas.set(peerId, { peerId, startedUs, hadReceiver })
    }
  }

  /** Makes the copy's server the primary in use if it may take over. */
  #judge(nowMs: number, copy: Copy): void {
    const { server, peerId } = copy
    if (server?.state !== 'primary' || this.#isBehind(peerId)) return
    const inUse = this.#inUse
    if (inUse === null) {
      // Other members choose their own server, and announce it.
      if (peerId === this.#selfPeerId && this.#heldUntilMs === null) this.#take(nowMs, copy, server)
      return
    }
    this.#noteClone(copy, inUse)
    const isInUse = this.#isInUse(copy)
    if (server.system !== inUse.system) {
      // `chooseAmongListed` decides once it has heard of all listed servers.
      if (isListed(peerId)) return
      // An upgrade brings a new system. Another copy of the old one shows that it still exists.
      if (isInUse && !this.#hasOthersOf(inUse.system, peerId)) this.#take(nowMs, copy, server, true)
    } else if (server.timeline > inUse.timeline) {
      if (isInUse || copy.isTimelineGranted === true || this.#wasPromoted(peerId, server))
        this.#take(nowMs, copy, server)
    } else if (server.timeline === inUse.timeline) {
      if (isInUse && peerId !== inUse.peerId) this.#companions.add(peerId)
      // Some services fail over without a new timeline; the old primary becomes a replica.
      else if (!isInUse && this.#replicas.has(peerId) && this.#hasStoodDown(inUse))
        this.#take(nowMs, copy, server)
    }
  }

  /**
   * Two nodes never share a DuckDB primary. So a file that was served beside the primary in use is
   * a different file, even if its node has the same name and outlives that primary.
   */
  #noteClone({ peerId, isTimelineGranted: isDuckDb }: Copy, inUse: PrimaryInUse): void {
    const holder = this.#copies.get(inUse.peerId)
    if (isDuckDb !== true || peerId === inUse.peerId || holder?.isUp !== true || !isPrimary(holder))
      return
    if (this.#clones.size < REPLICAS_MAX) this.#clones.add(peerId)
  }

  #isOwn(peerId: string): boolean {
    return peerId === this.#selfPeerId || isListed(peerId)
  }

  /**
   * Whether a listed server is the only one that fits a claim whose node this one has never met.
   */
  #standsIn({ peerId, server }: Copy): boolean {
    const inUse = this.#inUse as PrimaryInUse
    if (!isListed(peerId) || this.#copies.has(inUse.peerId) || server?.timeline !== inUse.timeline)
      return false
    return ![...this.#copies.values()].some(
      (other) =>
        other.isUp &&
        isPrimary(other) &&
        other.server?.timeline === server.timeline &&
        other.server.startedUs !== server.startedUs,
    )
  }

  /** Whether the copy's server is the primary in use, possibly behind another node. */
  #isInUse({ peerId, name, server }: Copy): boolean {
    const inUse = this.#inUse as PrimaryInUse
    if (peerId === inUse.peerId) return true
    if (this.#clones.has(peerId)) return false
    if (this.#companions.has(peerId)) return true
    const holder = this.#copies.get(inUse.peerId)
    // A node that lost its data folder comes back under its name.
    if (name === inUse.name && holder?.isPresent !== true) return true
    return (
      server !== null &&
      server.startedUs === holder?.server?.startedUs &&
      server.system === holder.server.system
    )
  }

  /**
   * True for a server that was a replica. One that was started anew since may be another, such as a
   * copy restored for a test, so it does not replace a primary that still works, then or later.
   */
  #wasPromoted(peerId: string, { startedUs }: ServerReport): boolean {
    const seen = this.#replicas.get(peerId)
    if (seen?.hadReceiver !== true) return false
    if (seen.startedUs === startedUs || !this.isPrimaryUp) return true
    this.#replicas.delete(peerId)
    return false
  }

  #hasOthersOf(system: string, besides: string): boolean {
    return [...this.#copies.values()].some(
      ({ peerId, isPresent, server }) =>
        peerId !== besides && isPresent && server?.system === system,
    )
  }

  #hasStoodDown({ peerId, system }: PrimaryInUse): boolean {
    const server = this.#copies.get(peerId)?.server
    return server?.system === system && server.state !== 'primary'
  }

  #take(
    nowMs: number,
    { peerId, name }: Copy,
    { system, timeline }: ServerReport,
    isNewTerm = false,
  ): void {
    const before = this.#inUse
    this.#replace({
      system,
      timeline,
      peerId,
      name,
      sinceMs: nowMs,
      foundedMs: before === null || isNewTerm ? nowMs : before.foundedMs,
      term: isNewTerm
        ? Math.max(before?.term ?? 0, this.#promotion?.term ?? 0) + 1
        : (before?.term ?? 0),
    })
  }

  #replace(inUse: PrimaryInUse): void {
    if (inUse.system !== this.#inUse?.system) this.#replicas.clear()
    if (inUse.peerId !== this.#inUse?.peerId) {
      this.#companions.clear()
      this.#clones.clear()
    }
    this.#inUse = inUse
  }
}

function isPrimary({ server }: Copy): boolean {
  return server?.state === 'primary'
}

type Lineage = Pick<ServerReport, 'system' | 'timeline'>

function isEarlier(one: Lineage, other: Lineage | null): boolean {
  return one.system === other?.system && one.timeline < other.timeline
}

/** A choice among listed servers yields to a failover that the nodes beside them have seen. */
function outdatesListed(claim: PrimaryInUse, own: PrimaryInUse): boolean {
  return (
    isListed(own.peerId) &&
    claim.system === own.system &&
    claim.timeline > own.timeline &&
    claim.sinceMs > own.foundedMs
  )
}

/** Orders two claims about the primary, in the same way on every node. */
export function isNewer(one: PrimaryInUse, other: PrimaryInUse): boolean {
  if (one.term !== other.term) return one.term > other.term
  if (one.foundedMs !== other.foundedMs) return one.foundedMs < other.foundedMs
  if (one.timeline !== other.timeline) return one.timeline > other.timeline
  if (one.sinceMs !== other.sinceMs) return one.sinceMs < other.sinceMs
  return one.peerId < other.peerId
}
