/**
 * Hands pooled connections to client sessions, and sees to it that none keeps others out for ever:
 * not by idling in a transaction, nor by waiting for a lock whose holder needs a connection.
 */
import { performance } from 'node:perf_hooks'
import { background, guarded } from '../../../base/background.ts'
import type { RoleLogin } from '../connections/role-login.ts'
import type { SessionUse } from '../pool/client-pool.ts'
import type { PooledConnection } from '../pool/pooled-connection.ts'
import { CodeReading, type VersionSource } from './code-reading.ts'
import { type Borrower, PooledLink, type PooledLinkDeps, type Supply } from './pooled-link.ts'
import { meshSettingsOf, type ServerFacts, ServerFactsReader } from './server-facts.ts'
import { freshState, IN_HOT_STANDBY, type LinkReceiver, type ServerLink } from './server-link.ts'

/** Age up to which the server's facts serve a session that is not new. */
const FACTS_MS = 1_000
/** A grown pool takes back a connection that is parked for this long. */
const PARKED_MS = 30_000
/** A queue that has not moved for this long may hold the statement that frees a lock. */
const STALLED_MS = 200
/** Lock waits are cancelled once they keep a session out for this long; it gives up at 30 s. */
const KEPT_OUT_MS = 20_000
/** Longest idle time on a connection of the pool while others wait. */
const IDLE_MS = 60_000
/** Sessions end once the watch has not reached their server for this long. */
const SILENT_MS = 3_000

export interface ServerLinksDeps extends PooledLinkDeps {
  /** Called when the sessions give a silent server up. */
  readonly onSilent?: () => void
  /** Implemented by `RoleVerifiers.termsOf`. */
  readonly termsOf: (user: string) => Promise<string | null>
  readonly code: VersionSource
}

export interface Lender {
  /** @throws MeshError */
  readonly acquire: (use: SessionUse) => Promise<PooledConnection>
  /** Whether `acquire` would give this connection without a question. */
  readonly mayServe: (on: PooledConnection) => boolean
}

const borrowers = new WeakMap<LinkReceiver, Borrower>()

export class ServerLinks {
  readonly #deps: ServerLinksDeps
  readonly #facts: ServerFactsReader
  /** Identifies the defaults that a login gets. */
  #defaults = ''
  #hasLoginTriggers = false
  #meshSettings: ServerFacts['meshSettings'] = []
  #loadedAt: string | null = null
  #reloads = 0
  readonly #code: CodeReading
  /** Sessions that have asked for a connection here. */
  readonly #known = new WeakSet<LinkReceiver>()
  #isAskingForLocks = false
  #silence: NodeJS.Timeout | undefined

  constructor(deps: ServerLinksDeps) {
    const { pool, server } = deps
    this.#deps = deps
    this.#code = new CodeReading(deps.code)
    this.#facts = new ServerFactsReader(
      (sql) => server.queryServer(sql, [pool.limits.names.database]),
      (facts) => this.#handleFacts(facts),
    )
    pool.sessions = { queryServer: server.queryServer, check: () => this.#check() }
    pool.knownDefaults = () =>
      this.#facts.isReadSince(performance.now() - FACTS_MS) ? this.#defaults : null
  }

  get #links(): PooledLink[] {
    const holders = this.#deps.pool.connections.map(({ holder }) => holder)
    return holders.filter((holder) => holder instanceof PooledLink)
  }

  /**
   * Borrows the connection that `acquire` takes from the pool.
   * @throws MeshError of `acquire`
   */
  async borrow(
    receiver: LinkReceiver,
    { acquire, mayServe }: Lender,
    login?: RoleLogin,
  ): Promise<ServerLink> {
    const askedMs = performance.now()
    await this.#readFacts(receiver, askedMs)
    const needsUnused = this.#hasLoginTriggers
    const isVerified = login?.keys !== undefined && login.isAccepted !== true && !needsUnused
    const terms = isVerified ? await this.#deps.termsOf(login.user) : null
    const borrower = borrowerOf(receiver)
    const role = login && { login, askedMs, terms }
    const use = { role, defaults: this.#readDefaults, needsUnused, hadTurn: borrower.hadTurn }
    const supply = this.#supplyOf(use, mayServe)
    const link = new PooledLink(this.#deps, borrower, supply, this.#prepare(await acquire(use)))
    link.isSingleUse = needsUnused
    return link
  }

  readonly #readDefaults = (): string => this.#defaults

  /** Returns null if the facts are new enough for the session. */
  #readFacts(receiver: LinkReceiver, nowMs: number): Promise<void> | null {
    // A peer does not say which of its sessions are new.
    const isNew = receiver.handleWanted === undefined && !this.#known.has(receiver)
    this.#known.add(receiver)
    const sinceMs = nowMs - (isNew ? this.#facts.ageForLogin(nowMs) : FACTS_MS)
    return this.#facts.isReadSince(sinceMs) ? null : this.#facts.readSince(sinceMs)
  }

  #supplyOf(use: SessionUse, mayServe: Lender['mayServe']): Supply {
    const { server, pool } = this.#deps
    const { run } = server
    const supply: Supply = {
      takeFree: () => {
        const isSame =
          server.run === run && !this.#hasLoginTriggers && pool.knownDefaults() !== null
        const on = isSame ? pool.acquireFree(use, mayServe) : undefined
        return on && this.#prepare(on)
      },
      forLogin: async (receiver) => {
        await this.#readFacts(receiver, performance.now())
        const on = supply.takeFree()
        return on === undefined
          ? null
          : new PooledLink(this.#deps, borrowerOf(receiver), supply, on)
      },
    }
    return supply
  }

  #prepare(on: PooledConnection): PooledConnection {
    const { server } = this.#deps
    const { isStandby } = server
    on.linkState ??= freshState(
      on.reported,
      {
        processId: on.backendPid,
        isShared: on.client.isShared,
        isDirect: on.isDirect,
        database: server.identify(on.database),
      },
      this.#code,
    )
    on.linkState.meshSettings =
      this.#meshSettings.length === 0 ? null : meshSettingsOf(this.#meshSettings, on.client.user)
    // PostgreSQL 13 does not report this, and an idle connection has not reported a promotion yet.
    if (!isStandby || !on.reported.has(IN_HOT_STANDBY))
      on.reported.set(IN_HOT_STANDBY, isStandby ? 'on' : 'off')
    return on
  }

  #handleFacts({ settings, loadedAt, hasLoginTriggers, meshSettings }: ServerFacts): void {
    this.#meshSettings = meshSettings
    const before = this.#defaults
    this.#hasLoginTriggers = hasLoginTriggers
    // Behind a pooler, each reading may come from a process with a time of its own.
    if (this.#deps.pool.limits.isDirect && this.#loadedAt !== null && loadedAt !== this.#loadedAt)
      this.#reloads++
    this.#loadedAt = loadedAt
    this.#defaults = `${settings} ${this.#reloads} ${hasLoginTriggers}`
    // A peer passes connections on among its sessions.
    if (this.#defaults !== before) for (const link of this.#links) link.askBack()
  }

  #check(): void {
    const { limits, budget } = this.#deps.pool
    const nowMs = performance.now()
    const links = this.#links.filter((link) => !link.isDetached)
    const unused = links.filter((link) => nowMs - link.dueMs >= PARKED_MS && !link.isProcessKnown)
    for (const link of unused.slice(0, Math.max(0, links.length - limits.sessionsMin))) link.take()
    let isStalled = false
    for (const link of links) {
      const groups = budget.wanting(link.on.slot)
      if (groups.length === 0 || link.dueMs < Infinity) continue
      if (link.idleMs(nowMs) > IDLE_MS) link.lose('idle')
      else link.askBack()
      isStalled ||= link.isBusy && groups.some(({ servedMs }) => nowMs - servedMs >= STALLED_MS)
    }
    if (isStalled && !this.#isAskingForLocks) background(this.#passLockWaits())
  }

  /**
   * Lets the queue pass the sessions that wait for a lock, since it may hold the statement that
   * frees the lock. Once the server is full, only cancelling them makes room.
   */
  async #passLockWaits(): Promise<void> {
    const { server, pool } = this.#deps
    this.#isAskingForLocks = true
    const blocked = await server.lockWaits()
    this.#isAskingForLocks = false
    const overdueMs = performance.now() - KEPT_OUT_MS
    for (const link of this.#links) {
      const { isDirect, backendPid, slot } = link.on
      if (!isDirect || !blocked.has(backendPid) || link.detach()) continue
      const waits = pool.budget.wanting(slot).map(({ first }) => first?.sinceMs ?? Infinity)
      if (link.isBusy && Math.min(...waits) < overdueMs) background(link.cancel())
    }
  }

  /** Closes each connection as soon as its session can do without it. */
  retireAll(): void {
    for (const link of this.#links) link.retire()
  }

  /** Ends the sessions' use of the server if it stays silent. Only the watch may have been cut. */
  handleServerLost(): void {
    clearTimeout(this.#silence)
    this.#silence = setTimeout(
      guarded(() => {
        if (!this.#deps.server.isSilent) return
        this.endAll()
        this.#deps.onSilent?.()
      }),
      SILENT_MS,
    ).unref()
  }

  /** Brings the borrowed connections up to date with the watch. */
  followServer(): void {
    for (const link of this.#links) {
      // The address has led a stray to another server, whose position is not known.
      if (this.#deps.pool.isStray(link.on)) link.lose('stopped')
      else link.followServer()
    }
  }

  /** Ends all sessions' use of the server. */
  endAll(): void {
    for (const link of this.#links) link.lose('stopped')
  }

  close(): void {
    clearTimeout(this.#silence)
    this.endAll()
  }
}

function borrowerOf(receiver: LinkReceiver): Borrower {
  let borrower = borrowers.get(receiver)
  if (borrower === undefined)
    borrowers.set(receiver, (borrower = { receiver, hadTurn: false, hadTraces: false }))
  return borrower
}
