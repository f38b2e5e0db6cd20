/**
 * Joins the mesh: dials the seeds and the members known to earlier runs, and syncs with each that
 * answers. A node that reaches none runs alone and retries with exponential backoff and jitter.
 *
 * A node in a mesh still visits addresses that lead to no member it knows, because two halves of a
 * mesh that started apart would never meet otherwise. It dials one of them at a time, and less
 * often the larger the mesh is, so that all members together dial about once in `retryMsMax`.
 * Membership itself retries failed members.
 *
 * A name (`dns:mesh.local:7400`) stands for all its current addresses, as with a headless service.
 * Some of them are dialled at once, drawn anew each time. Names are visited forever, since they
 * never lead to one known node.
 *
 * Backoff does not apply to seeds with a host name while the node is alone: a name server learns of
 * new nodes at any moment, and those nodes may not know this one.
 */
import { isIP } from 'node:net'
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError, errorMessage } from '../../../base/errors.ts'
import { background } from '../../../base/background.ts'
import { type Random, jittered } from '../../../base/core/random.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import { addressTarget, type JoinTarget } from './target.ts'
import { type HostPort, readHostPort, writeHostPort } from '../../../base/options/values.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'

const firstRetryMs = 500
/** Time between two checks whether this node is alone. If it is, it visits its host names. */
const aloneCheckMs = 2_000
const dialTimeoutMs = 5_000
/** Remembered members dialled in one round. The next round continues with the next ones. */
const rememberedAtOnce = 8
const visitPauseMsMax = 3_600_000
/** Addresses of one name dialled at once. */
const namedAtOnce = 8
const namePrefix = 'dns:'
/** Most seeds, counting those of the options and the nodes joined since the start. */
const seedsMax = 256
const seedNextStep =
  'Start the node there, or correct --seed; its port must be open to this host for tcp and udp, and that of this node to it.'

interface SeedsDeps {
  readonly seeds: readonly string[]
  /** The node that `--join` names. */
  readonly target: JoinTarget | null
  /** Members known to earlier runs, the latest seen first. */
  readonly remembered: ReadonlyArray<{
    readonly peerId: string
    readonly tcpMultiaddrs: readonly string[]
  }>
  readonly retryMsMax: number
  /** Returns the PeerId that the connection proved. */
  readonly dial: (address: string, signal: AbortSignal) => Promise<string>
  readonly sync: (peerId: string) => Promise<boolean>
  /** Returns the IP addresses of a name; rejects when it has none. */
  readonly resolve: (host: string) => Promise<readonly string[]>
  /** Alive members other than this node. */
  readonly aliveCount: () => number
  readonly isMember: (peerId: string) => boolean
  readonly selfPeerId: string
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}

/** A seed or a remembered member. */
interface Contact {
  readonly addresses: readonly string[]
  /** Set for a seed whose addresses a name server knows. */
  readonly name: HostPort | null
  readonly kind: 'seed' | 'remembered member'
  /** Failures of this visit get no warning, because the rounds of `join` report them. */
  readonly isQuiet?: true
  /** Null until a seed has answered. */
  peerId: string | null
}

export class Seeds {
  readonly #deps: SeedsDeps
  readonly #stop = new AbortController()
  readonly #seeds: Contact[] = []
  readonly #remembered: readonly Contact[]
  #retry: Timer | null = null
  /** Whether `#retry` waits the long pause of a node that has peers. */
  #isRetrySlow = false
  #aloneCheck: Timer | null = null
  #hasBegun = false
  #failedRounds = 0
  #nextRemembered = 0
  #nextVisit = 0
  readonly counters = { joinRounds: 0, doorsTried: 0, doorsAnswered: 0 }

  constructor(deps: SeedsDeps) {
    this.#deps = deps
    for (const address of deps.seeds) this.add(addressTarget(address))
    if (deps.target !== null) this.add(deps.target)
    this.#remembered = deps.remembered
      .filter(({ peerId }) => peerId !== deps.selfPeerId)
      .map(({ peerId, tcpMultiaddrs: addresses }) => ({
        addresses,
        name: null,
        kind: 'remembered member',
        peerId,
      }))
  }

  /** Whether a seed may lead to another node. */
  get hasOthers(): boolean {
    return this.#otherSeeds.length > 0
  }

  /** All nodes may share one list of seeds. */
  get #otherSeeds(): Contact[] {
    return this.#seeds.filter(({ peerId }) => peerId !== this.#deps.selfPeerId)
  }

  /** Resolves after the first sync, or when no address answered. */
  async join(): Promise<void> {
    this.#hasBegun = true
    const contacts = [...this.#otherSeeds, ...this.#takeRemembered()]
    if (contacts.length === 0) return
    if (this.#aloneCheck === null) this.#armAloneCheck()
    this.counters.joinRounds++
    const visits = contacts.map((contact) => this.#visit(contact))
    const round = Promise.all(visits).then((answers) => {
      this.#handleRound(answers.includes(true))
    })
    const first = Promise.any(
      visits.map(async (visit) => ((await visit) ? true : Promise.reject(new Error('no answer')))),
    )
    await Promise.race([round, first.catch(() => round)])
  }

  /** Adds a seed, which is visited for as long as it is not a member. */
  add({ addresses, peerId }: JoinTarget): void {
    const [first = ''] = addresses
    if (
      this.#seeds.length >= seedsMax ||
      this.#seeds.some((contact) => contact.addresses[0] === first)
    )
      return
    const name = first.startsWith(namePrefix) ? readHostPort(first.slice(namePrefix.length)) : null
    this.#seeds.push({ addresses, name, kind: 'seed', peerId })
    if (!this.#hasBegun || this.#aloneCheck !== null) return
    this.#armRetry()
    this.#armAloneCheck()
  }

  /** This node has a new address. If it is alone, it retries without waiting out its backoff. */
  handleMoved(): void {
    if (this.#retry === null || this.#deps.aliveCount() > 0) return
    this.#failedRounds = 0
    this.#armRetry()
  }

  stop(): void {
    this.#stop.abort()
    this.#retry?.cancel()
    this.#aloneCheck?.cancel()
  }

  #handleRound(isAnswered: boolean): void {
    if (this.#stop.signal.aborted) return
    const { log, aliveCount } = this.#deps
    this.#failedRounds = isAnswered ? 0 : this.#failedRounds + 1
    if (aliveCount() === 0 && (this.hasOthers || this.#remembered.length > 0))
      log.warn(
        {
          seeds: this.#otherSeeds.flatMap(({ addresses }) => addresses),
          remembered: this.#remembered.length,
          failedRounds: this.#failedRounds,
        },
        `no ${this.hasOthers ? 'seed' : 'remembered member'} answered; this node runs alone and retries`,
      )
    this.#armRetry()
  }

  #takeRemembered(): Contact[] {
    const { length } = this.#remembered
    return Array.from(
      { length: Math.min(rememberedAtOnce, length) },
      () => this.#remembered[this.#nextRemembered++ % length] as Contact,
    )
  }

  #armRetry(): void {
    const { retryMsMax, random, clock, aliveCount } = this.#deps
    const others = aliveCount()
    const pauseMs =
      others === 0
        ? Math.min(retryMsMax, firstRetryMs * 2 ** Math.min(16, this.#failedRounds))
        : Math.min(visitPauseMsMax, retryMsMax * (1 + others))
    this.#isRetrySlow = others > 0
    this.#retry?.cancel()
    this.#retry = clock.setTimer(jittered(random, pauseMs), () => {
      this.#isRetrySlow = false
      if (this.#stop.signal.aborted) return
      if (aliveCount() === 0) background(this.join())
      else
        background(
          this.#visitNext().finally(() => {
            if (!this.#stop.signal.aborted) this.#armRetry()
          }),
        )
    })
  }

  #armAloneCheck(): void {
    if (this.#stop.signal.aborted) return
    this.#aloneCheck = this.#deps.clock.setTimer(
      aloneCheckMs,
      () => {
        background(this.#checkAlone().finally(() => this.#armAloneCheck()))
      },
      'on-beat',
    )
  }

  async #checkAlone(): Promise<void> {
    if (this.#deps.aliveCount() > 0) return
    if (this.#isRetrySlow) {
      // The node has lost its last peer, and must not wait out a pause of up to an hour.
      this.#failedRounds = 0
      this.#armRetry()
    }
    const named = this.#otherSeeds.filter(hasHostName)
    await Promise.all(named.map((contact) => this.#visit({ ...contact, isQuiet: true })))
  }

  /** Visits the next address that leads to no known member. */
  async #visitNext(): Promise<void> {
    const { selfPeerId, isMember } = this.#deps
    const pending = [...this.#seeds, ...this.#remembered].filter(
      ({ peerId }) => peerId === null || (peerId !== selfPeerId && !isMember(peerId)),
    )
    const contact = pending[this.#nextVisit++ % pending.length]
    if (contact !== undefined) await this.#visit(contact)
  }

  async #visit(contact: Contact): Promise<boolean> {
    this.counters.doorsTried++
    const isAnswered =
      contact.name === null
        ? await this.#visitAddresses(contact)
        : await this.#visitNamed(contact, contact.name)
    if (isAnswered) this.counters.doorsAnswered++
    return isAnswered
  }

  async #visitAddresses(contact: Contact): Promise<boolean> {
    for (const address of contact.addresses) {
      if (this.#stop.signal.aborted) return false
      if (await this.#joinThrough(contact, address)) return true
    }
    return false
  }

  async #visitNamed(contact: Contact, { host, port }: HostPort): Promise<boolean> {
    const { resolve, random, clock } = this.#deps
    let addresses: readonly string[]
    try {
      // A name server that does not answer must not hold up the other seeds.
      const timeoutError = (): Error => new Error(`no answer within ${dialTimeoutMs} ms`)
      const deadline = { clock, timeoutMs: dialTimeoutMs, timeoutError }
      addresses = await withDeadline(deadline, () => resolve(host))
    } catch (error) {
      this.#logFailure(
        contact,
        { seed: host },
        `the seed ${host} has no address: ${errorMessage(error)}`,
      )
      return false
    }
    const drawn = addresses
      .map((address) => ({ address, at: random() }))
      .sort((one, other) => one.at - other.at)
      .slice(0, namedAtOnce)
    const answers = await Promise.all(
      drawn.map(({ address }) =>
        this.#joinThrough(contact, writeHostPort({ host: address, port })),
      ),
    )
    // Another node may answer the next time.
    contact.peerId = null
    return answers.includes(true)
  }

  async #joinThrough(contact: Contact, address: string): Promise<boolean> {
    const { dial, sync, log, selfPeerId } = this.#deps
    const { kind } = contact
    try {
      const timeout = AbortSignal.timeout(dialTimeoutMs)
      const peerId = await dial(address, anySignal([this.#stop.signal, timeout]))
      contact.peerId = peerId
      if (peerId === selfPeerId) return false
      const isSynced = await sync(peerId)
      log.info(
        { seed: address, peerId },
        isSynced
          ? `joined through ${kind} ${address}`
          : `${kind} ${address} answered the dial but not the sync`,
      )
      return isSynced
    } catch (error) {
      if (error instanceof MeshError && error.details['self'] === true) {
        // A host name may also lead to other nodes, as behind a load balancer.
        if (!hasHostName(contact)) contact.peerId = selfPeerId
        return false
      }
      const { code, nextStep } =
        error instanceof MeshError ? error : { code: undefined, nextStep: undefined }
      const isSilentSeed = kind === 'seed' && code === 'ERR_PEER_UNREACHABLE'
      this.#logFailure(
        contact,
        { seed: address, code, nextStep: isSilentSeed ? seedNextStep : nextStep },
        `${kind} ${address} is not reachable: ${errorMessage(error)}`,
      )
      return false
    }
  }

  /** Warns only of seeds, which a person may have mistyped, and only while the node is alone. */
  #logFailure({ kind, isQuiet }: Contact, fields: object, message: string): void {
    if (this.#stop.signal.aborted) return
    const { log, aliveCount } = this.#deps
    const isWarning = kind === 'seed' && isQuiet !== true && aliveCount() === 0
    log[isWarning ? 'warn' : 'debug'](fields, message)
  }
}

function hasHostName({ name, addresses: [address = ''] }: Contact): boolean {
  if (name !== null || address.startsWith('/dns')) return true
  const host = readHostPort(address)?.host
  return host !== undefined && isIP(host) === 0
}
