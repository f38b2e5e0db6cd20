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
 */
import { MeshError, errorMessage } from '../../../base/errors.ts'
import type { Random } from '../../../base/core/random.ts'
import type { Clock, Timer } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { addressTarget, type JoinTarget } from './target.ts'
import { type HostPort, readHostPort, writeHostPort } from '../../../base/options/values.ts'

const firstRetryMs = 500
const dialTimeoutMs = 5_000
/** Remembered members dialled in one round. The next round continues with the next ones. */
const rememberedAtOnce = 8
const visitPauseMsMax = 3_600_000
/** Addresses of one name dialled at once. */
const namedAtOnce = 8
const namePrefix = 'dns:'
/** Seeds of the options, and nodes that were joined since. */
const doorsMax = 256
const seedNextStep =
  'Start the node there, or correct --seed; its port must be open to this host for tcp and udp, and that of this node to it.'

interface SeedsParts {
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
interface Door {
  readonly addresses: readonly string[]
  /** Set for a seed whose addresses a name server knows. */
  readonly name: HostPort | null
  readonly what: 'seed' | 'remembered member'
  /** Null until a seed has answered. */
  peerId: string | null
}

export class Seeds {
  readonly #parts: SeedsParts
  readonly #stop = new AbortController()
  readonly #seeds: Door[] = []
  readonly #remembered: readonly Door[]
  #retry: Timer | null = null
  #hasBegun = false
  #failedRounds = 0
  #nextRemembered = 0
  #nextVisit = 0
  readonly counters = { joinRounds: 0, doorsTried: 0, doorsAnswered: 0 }

  constructor(parts: SeedsParts) {
    this.#parts = parts
    for (const address of parts.seeds) this.add(addressTarget(address))
    if (parts.target !== null) this.add(parts.target)
    this.#remembered = parts.remembered
      .filter(({ peerId }) => peerId !== parts.selfPeerId)
      .map(({ peerId, tcpMultiaddrs: addresses }) => ({
        addresses,
        name: null,
        what: 'remembered member',
        peerId,
      }))
  }

  /** Resolves after the first sync, or when no address answered. */
  async join(): Promise<void> {
    this.#hasBegun = true
    const doors = [...this.#seeds, ...this.#takeRemembered()]
    if (doors.length === 0) return
    this.counters.joinRounds++
    const visits = doors.map((door) => this.#visit(door))
    const round = Promise.all(visits).then((answers) => {
      this.#handleRound(answers.includes(true))
    })
    const first = Promise.any(
      visits.map(async (visit) => ((await visit) ? true : Promise.reject(new Error('no answer')))),
    )
    await Promise.race([round, first.catch(() => round)])
  }

  /** Visits this node as well from now on, while it is no member. */
  add({ addresses, peerId }: JoinTarget): void {
    const [first = ''] = addresses
    if (this.#seeds.length >= doorsMax || this.#seeds.some((door) => door.addresses[0] === first))
      return
    const name = first.startsWith(namePrefix) ? readHostPort(first.slice(namePrefix.length)) : null
    this.#seeds.push({ addresses, name, what: 'seed', peerId })
    if (this.#hasBegun && this.#retry === null) this.#armRetry()
  }

  stop(): void {
    this.#stop.abort()
    this.#retry?.cancel()
  }

  #handleRound(isAnswered: boolean): void {
    if (this.#stop.signal.aborted) return
    const { log, aliveCount } = this.#parts
    this.#failedRounds = isAnswered ? 0 : this.#failedRounds + 1
    if (aliveCount() === 0)
      log.warn(
        {
          seeds: this.#seeds.flatMap(({ addresses }) => addresses),
          remembered: this.#remembered.length,
          failedRounds: this.#failedRounds,
        },
        `no ${this.#seeds.length > 0 ? 'seed' : 'remembered member'} answered; this node runs alone and retries`,
      )
    this.#armRetry()
  }

  #takeRemembered(): Door[] {
    const { length } = this.#remembered
    return Array.from(
      { length: Math.min(rememberedAtOnce, length) },
      () => this.#remembered[this.#nextRemembered++ % length] as Door,
    )
  }

  #armRetry(): void {
    const { retryMsMax, random, clock, aliveCount } = this.#parts
    const others = aliveCount()
    const pauseMs =
      others === 0
        ? Math.min(retryMsMax, firstRetryMs * 2 ** Math.min(16, this.#failedRounds))
        : Math.min(visitPauseMsMax, retryMsMax * (1 + others))
    this.#retry = clock.setTimer(pauseMs * (0.75 + 0.5 * random()), () => {
      if (this.#stop.signal.aborted) return
      if (aliveCount() === 0) void this.join()
      else
        void this.#visitNext().then(() => {
          if (!this.#stop.signal.aborted) this.#armRetry()
        })
    })
  }

  /** Visits the next address that leads to no known member. */
  async #visitNext(): Promise<void> {
    const { selfPeerId, isMember } = this.#parts
    const owed = [...this.#seeds, ...this.#remembered].filter(
      ({ peerId }) => peerId === null || (peerId !== selfPeerId && !isMember(peerId)),
    )
    const door = owed[this.#nextVisit++ % owed.length]
    if (door !== undefined) await this.#visit(door)
  }

  async #visit(door: Door): Promise<boolean> {
    this.counters.doorsTried++
    const isOpen =
      door.name === null
        ? await this.#visitAddresses(door)
        : await this.#visitNamed(door, door.name)
    if (isOpen) this.counters.doorsAnswered++
    return isOpen
  }

  async #visitAddresses(door: Door): Promise<boolean> {
    for (const address of door.addresses) {
      if (this.#stop.signal.aborted) return false
      if (await this.#joinThrough(door, address)) return true
    }
    return false
  }

  async #visitNamed(door: Door, { host, port }: HostPort): Promise<boolean> {
    const { resolve, random, clock } = this.#parts
    let addresses: readonly string[]
    try {
      addresses = await within(dialTimeoutMs, clock, resolve(host))
    } catch (error) {
      this.#logFailure(
        door,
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
      drawn.map(({ address }) => this.#joinThrough(door, writeHostPort({ host: address, port }))),
    )
    // Another node may answer the next time.
    door.peerId = null
    return answers.includes(true)
  }

  async #joinThrough(door: Door, address: string): Promise<boolean> {
    const { dial, sync, log, selfPeerId } = this.#parts
    const { what } = door
    try {
      const timeout = AbortSignal.timeout(dialTimeoutMs)
      const peerId = await dial(address, AbortSignal.any([this.#stop.signal, timeout]))
      door.peerId = peerId
      if (peerId === selfPeerId) return false
      const isSynced = await sync(peerId)
      log.info(
        { seed: address, peerId },
        isSynced
          ? `joined through ${what} ${address}`
          : `${what} ${address} answered the dial but not the sync`,
      )
      return isSynced
    } catch (error) {
      const { code, nextStep } =
        error instanceof MeshError ? error : { code: undefined, nextStep: undefined }
      const isSilentSeed = what === 'seed' && code === 'ERR_PEER_UNREACHABLE'
      this.#logFailure(
        door,
        { seed: address, code, nextStep: isSilentSeed ? seedNextStep : nextStep },
        `${what} ${address} is not reachable: ${errorMessage(error)}`,
      )
      return false
    }
  }

  /** Warns only of seeds, which a person may have mistyped, and only while the node is alone. */
  #logFailure({ what }: Door, fields: object, line: string): void {
    if (this.#stop.signal.aborted) return
    const { log, aliveCount } = this.#parts
    log[what === 'seed' && aliveCount() === 0 ? 'warn' : 'debug'](fields, line)
  }
}

/** A name server that does not answer must not hold up the other seeds. */
async function within<T>(ms: number, clock: Clock, work: Promise<T>): Promise<T> {
  const { promise: silence, reject } = Promise.withResolvers<never>()
  const timer = clock.setTimer(ms, () => {
    reject(new Error(`no answer within ${ms} ms`))
  })
  try {
    return await Promise.race([work, silence])
  } finally {
    timer.cancel()
  }
}
