/**
 * Knows for each database on servers that fail over by themselves which copy takes the writes. It
 * feeds the choice (core/copies/primary-choice.ts) with what the local servers and the records of
 * the members tell, tells the engines the result, and keeps it over a restart.
 */
import type { PrimaryMemories } from './primaries-file.ts'
import { PrimaryChoice } from './core/primary-choice.ts'
import type { CopyServer, MemberRecord, PrimaryInUse } from '../../mesh/membership/core/types.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { AskedPosition, QueryEngine } from '../../engines/engine.ts'
import { describeRefusal, type RefusedPrimary } from './refused-primary.ts'

export interface PrimariesParts {
  readonly self: { readonly peerId: string; readonly name: string }
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly memories: PrimaryMemories
  readonly save: (memories: PrimaryMemories) => Promise<void>
  readonly clock: Clock
  readonly log: Log
}

type Teller = Pick<MemberRecord, 'peerId' | 'name' | 'databases'>

export class Primaries {
  readonly #parts: PrimariesParts
  readonly #choices = new Map<string, PrimaryChoice>()
  readonly #timers = new Map<string, Timer>()
  /** Databases that each member serves, by PeerId. */
  readonly #served = new Map<string, ReadonlySet<string>>()
  /** Logged reasons by database and member. */
  readonly #refused = new Map<string, string>()
  #hasJoined = false
  #saved: string
  #saving: Promise<void> = Promise.resolve()
  #askPosition: (database: string) => Promise<AskedPosition | null> = () => Promise.resolve(null)
  /** Called when a member's news have changed what the local engines may do. */
  onChange: () => void = () => undefined

  constructor(parts: PrimariesParts) {
    this.#parts = parts
    this.#saved = JSON.stringify([...parts.memories])
    for (const [database, memory] of parts.memories)
      this.#choices.set(database, new PrimaryChoice(parts.self.peerId, memory))
  }

  inUse(database: string): PrimaryInUse | null {
    return this.#choices.get(database)?.inUse ?? null
  }

  /** What the record of this node tells of the server; undefined where none fails over. */
  serverOf({ database, failover }: QueryEngine): CopyServer | undefined {
    if (failover === undefined) return undefined
    return {
      report: failover.report(),
      isOrphaned: failover.isOrphaned(),
      inUse: this.inUse(database),
    }
  }

  /** Whether the member's server answers. */
  isUp(database: string, peerId: string): boolean {
    return this.#choices.get(database)?.isUp(peerId) === true
  }

  /** Null for a member whose server is no primary, and for one that may take writes. */
  refused(database: string, peerId: string): RefusedPrimary | null {
    const choice = this.#choices.get(database)
    const refusal = choice?.refusalOf(peerId) ?? null
    return choice === undefined || refusal === null
      ? null
      : describeRefusal(refusal, { database, inUse: choice.inUse })
  }

  /** `ask` finds the position of a database's primary in use. */
  followPositions(ask: (database: string) => Promise<AskedPosition | null>): void {
    this.#askPosition = ask
  }

  /** Servers that answer and call themselves primary, but get no writes. */
  refusedPrimaries(): Array<
    RefusedPrimary & { readonly database: string; readonly peerId: string }
  > {
    return [...this.#served].flatMap(([peerId, served]) =>
      [...served].flatMap((database) => {
        const refused = this.isUp(database, peerId) ? this.refused(database, peerId) : null
        return refused === null || refused.refusal === 'starting'
          ? []
          : [{ database, peerId, ...refused }]
      }),
    )
  }

  /** Call it when a local server may have changed, or an engine was added. */
  handleEngines(): void {
    const { self, engines } = this.#parts
    const served = new Set<string>()
    for (const { database, failover } of engines.values()) {
      if (failover === undefined) continue
      served.add(database)
      failover.followPosition(() => this.#askPosition(database))
      const copy = { ...self, server: failover.report(), inUse: null }
      this.#choiceOf(database).handleCopy(this.#wallMs, copy)
    }
    this.#forgetOthers(self.peerId, served)
    this.#settle()
  }

  handleRecord({ peerId, name, databases }: Teller): void {
    const served = new Set<string>()
    for (const { name: database, server } of databases) {
      if (server === undefined) continue
      served.add(database)
      const copy = { peerId, name, server: server.report, inUse: server.inUse }
      this.#choiceOf(database).handleCopy(this.#wallMs, copy)
    }
    if (served.size === 0 && !this.#served.has(peerId)) return
    this.#forgetOthers(peerId, served)
    this.#settle()
    this.onChange()
  }

  /** The member failed or left. */
  handleGone(peerId: string): void {
    if (!this.#served.has(peerId)) return
    this.#forgetOthers(peerId, new Set())
    this.#settle()
    this.onChange()
  }

  /** This node has joined the mesh, or runs alone. */
  handleJoined(): void {
    this.#hasJoined = true
    for (const [database, choice] of this.#choices) {
      choice.handleJoined(this.#wallMs)
      this.#arm(database, choice)
    }
    this.#settle()
    this.onChange()
  }

  /**
   * An operator makes the local server the primary in use.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_NOT_PRIMARY
   */
  choose(database: string): void {
    const { engines, self, log } = this.#parts
    if (engines.get(database)?.failover === undefined)
      throw new MeshError(
        'ERR_DATABASE_UNKNOWN',
        `${self.name} does not serve ${database} from a PostgreSQL server`,
        { nextStep: 'Run the command on the node beside the server: rdb db:nodes shows them.' },
      )
    if (!this.#choiceOf(database).choose(this.#wallMs, self.peerId))
      throw new MeshError(
        'ERR_NOT_PRIMARY',
        `the server of ${database} beside ${self.name} is a replica, or does not answer`,
        { nextStep: 'Promote the server first: SELECT pg_promote()' },
      )
    log.warn({ database }, `an operator made ${self.name} the primary of ${database}`)
    this.#settle()
    this.onChange()
  }

  async stop(): Promise<void> {
    for (const timer of this.#timers.values()) timer.cancel()
    await this.#saving
  }

  get #wallMs(): number {
    return Math.round(this.#parts.clock.wallMs())
  }

  #choiceOf(database: string): PrimaryChoice {
    const known = this.#choices.get(database)
    if (known !== undefined) return known
    const choice = new PrimaryChoice(this.#parts.self.peerId)
    this.#choices.set(database, choice)
    if (this.#hasJoined) choice.handleJoined(this.#wallMs)
    return choice
  }

  #arm(database: string, choice: PrimaryChoice): void {
    const atMs = choice.nextDeadlineMs()
    if (atMs === null) return
    const timer = this.#parts.clock.setTimer(Math.max(0, atMs - this.#wallMs), () => {
      choice.handleTimeout(Math.max(atMs, this.#wallMs))
      this.#settle()
      this.onChange()
    })
    this.#timers.set(database, timer)
  }

  #forgetOthers(peerId: string, served: ReadonlySet<string>): void {
    for (const database of this.#served.get(peerId) ?? [])
      if (!served.has(database)) this.#choices.get(database)?.handleGone(this.#wallMs, peerId)
    if (served.size === 0) this.#served.delete(peerId)
    else this.#served.set(peerId, served)
  }

  #settle(): void {
    const { engines, self } = this.#parts
    for (const [database, choice] of this.#choices) {
      engines.get(database)?.failover?.handlePrimary({
        refusal: this.refused(database, self.peerId)?.reason ?? null,
        inUse: choice.inUse,
        isUp: choice.inUse === null || choice.isPrimaryUp,
      })
      this.#warn(database)
    }
    this.#save()
  }

  /** Logs each refused primary once. */
  #warn(database: string): void {
    for (const [peerId, served] of this.#served) {
      const key = `${database} ${peerId}`
      const isHeard = served.has(database) && this.isUp(database, peerId)
      const refused = isHeard ? this.refused(database, peerId) : null
      if (refused === null || refused.refusal === 'starting') this.#refused.delete(key)
      else if (this.#refused.get(key) !== refused.reason) {
        this.#refused.set(key, refused.reason)
        const name = this.#choices.get(database)?.nameOf(peerId) ?? peerId
        this.#parts.log.warn(
          { database, peerId, name, refusal: refused.refusal },
          `${name} is a second primary of the database ${database} and gets no writes: ${refused.reason}. ${refused.nextStep}`,
        )
      }
    }
  }

  #save(): void {
    const memories = new Map(
      [...this.#choices].flatMap(([database, { memory }]) =>
        memory === null ? [] : [[database, memory] as const],
      ),
    )
    const text = JSON.stringify([...memories])
    if (text === this.#saved) return
    this.#saved = text
    this.#saving = this.#saving
      .then(() => this.#parts.save(memories))
      .catch((error: unknown) => {
        this.#parts.log.warn(
          { err: error },
          'the primaries in use could not be written; after a restart this node learns them from other members',
        )
      })
  }
}
