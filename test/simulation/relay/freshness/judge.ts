/**
 * Holds the answers of one session to docs/guides/consistency.md. It knows the true logs of the
 * servers, and nothing of the node's state.
 */
import type { Answer } from './client.ts'
import { mayFail } from './errors.ts'
import type { Login, Settings, Statement } from './programs.ts'
import type { Promised } from './promises.ts'
import type { Commit } from './servers.ts'
import type { Moment, World } from './world.ts'

type Due = ReadonlyArray<readonly [Promised, readonly Commit[]]>

interface Block {
  readonly sinceMs: number
  readonly mayWrite: boolean
  isRepeatable: boolean
  settings: Settings
  /** What was due when the first query took the snapshot. */
  due?: Due
  shown?: string
  /** Whether it has done something that cannot move to another server. */
  isTied: boolean
  readonly rows: number[]
}

const UNKNOWN_SETTING = '42704'
const WAIT_MS_MAX = 3_000
/** By then the node has seen that a server is well again. */
const SETTLED_MS = 10_000

export class Judge {
  readonly #world: World
  readonly #login: Login
  #settings: Settings
  #block: Block | null = null
  readonly #written: Commit[] = []
  readonly #carried: Commit[] = []
  /** What reads at the default level have seen since the last warning; null after one. */
  #seen: Commit[] | null = []
  /** The lost writes that the session has been told of. */
  readonly #told = new Set<Commit>()
  #knownLosses = 0
  #pinnedAtMs = Infinity
  /** Whether all its statements could have run at any copy, however far behind. */
  #needsNoPrimary: boolean

  constructor(world: World, login: Login) {
    this.#world = world
    this.#login = login
    this.#settings = login.settings
    this.#needsNoPrimary = login.settings.consistency === 'eventual'
  }

  /** Whether a client in this state could send the statement without a mistake of its own. */
  allows(statement: Statement): boolean {
    const [block, { isReadOnly }] = [this.#block, this.#login]
    switch (statement.kind) {
      case 'begin':
      case 'position':
        return block === null
      case 'commit':
        return block !== null
      case 'write':
        return !isReadOnly && block?.mayWrite !== false
      case 'after':
        // The node refuses each call of set_config by a read-only user.
        return this.#world.cookie !== null && !(isReadOnly && statement.spelling === 'set_config')
      case 'read':
        return !isReadOnly || (statement.what !== 'volatile' && statement.what !== 'locking')
      case 'other':
        return !isReadOnly || statement.what !== 'lock'
      case 'set':
        return true
    }
  }

  /** `row` is the row of the batch's write. After an error, the client rolls its block back. */
  handleAnswer(statements: readonly Statement[], answer: Answer, sent: Moment, row: number) {
    this.#checkStarts(statements, sent)
    this.#checkRescue(statements, answer, sent)
    if (answer.isWarned) this.#seen = null
    // The node learns the position of a write a moment later. If it never has, it can only warn.
    for (const commit of answer.isWarned ? this.#written : [])
      if (commit.lostBy === 'failover' && this.#world.servers.wasJustBeforeOutage(commit))
        this.#told.add(commit)
    this.#needsNoPrimary &&= statements.every((one) => one.kind === 'read' && !isVolatile(one))
    if (this.#block !== null)
      this.#block.isTied ||= this.#block.isRepeatable || statements.some(isVolatile)
    for (const [at, value] of answer.values.entries())
      this.#handleSuccess(statements[at] as Statement, value, sent, row)
    if (answer.error === null) return
    this.handleError(answer.error.code, sent, statements.slice(answer.values.length))
    this.#block = null
  }

  /** `failed` has the statements that have not run; none for a login. */
  handleError(code: string, sent: Moment, failed: readonly Statement[] = []) {
    const block = this.#block
    const standing = {
      heldSinceMs: Math.min(sent.atMs, block?.sinceMs ?? Infinity, this.#pinnedAtMs),
      isLocalOnly: this.#settings.route === 'local-only',
      isTied: this.#pinnedAtMs < Infinity || (block?.mayWrite === false && block.isTied),
      needsNoPrimary: this.#needsNoPrimary,
      knownLosses: this.#knownLosses,
    }
    if (!mayFail(code, failed, standing, sent, this.#world.servers))
      this.#world.violate(code === UNKNOWN_SETTING ? 'name' : 'error', `${code} has no cause`)
    if (code === 'ERR_WRITE_LOST')
      for (const commit of this.#written) if (commit.lostBy !== null) this.#told.add(commit)
    // The guide says to drop the cookie after any error.
    if (failed[0]?.kind === 'after') this.#world.cookie = null
    else if (code === 'ERR_WRITE_LOST')
      this.#knownLosses = this.#world.servers.commits.filter((one) => !isKept(one)).length
  }

  #checkStarts(statements: readonly Statement[], sent: Moment) {
    const { servers, violate } = this.#world
    const writes = statements.filter((one) => one.kind === 'write' || isVolatile(one))
    if (servers.writesStarted - sent.writesStarted > writes.length) violate('once', 'it ran again')
  }

  #checkRescue([statement, ...more]: readonly Statement[], { error }: Answer, sent: Moment) {
    const { servers, violate, nowMs } = this.#world
    const isFree = this.#block === null && this.#pinnedAtMs === Infinity
    const isLone = statement?.kind === 'read' && statement.what === 'table' && more.length === 0
    if (!isFree || !isLone || this.#settings.route === 'local-only') return
    const isPrimaryWell =
      servers.outage.untilMs < sent.atMs - SETTLED_MS &&
      servers.sicknessOf(servers.primary, sent.atMs - SETTLED_MS) === null
    if (!isPrimaryWell || servers.sicknessOf(servers.replica, sent.atMs) === null) return
    if (error?.code === 'XX001') violate('rescue', 'the primary could have answered')
    if (nowMs() - sent.atMs > WAIT_MS_MAX) violate('rescue', 'the read has waited')
  }

  #handleSuccess(statement: Statement, value: string, sent: Moment, row: number) {
    const [world, block] = [this.#world, this.#block]
    if (block?.isRepeatable === true && takesSnapshot(statement)) block.due ??= this.#dueAt(sent)
    if ('what' in statement && statement.what.startsWith('lock'))
      this.#pinnedAtMs = Math.min(this.#pinnedAtMs, sent.atMs)
    switch (statement.kind) {
      case 'read':
        return this.#checkRead(value, sent)
      case 'other':
        if (block !== null && statement.what === 'repeatable') block.isRepeatable = true
        return
      case 'begin': {
        const mayWrite = !statement.isReadOnly && !this.#login.isReadOnly
        const { isRepeatable } = statement
        this.#block = {
          sinceMs: sent.atMs,
          mayWrite,
          isRepeatable,
          isTied: isRepeatable,
          settings: {},
          rows: [],
        }
        return
      }
      case 'commit':
        this.#block = null
        return this.#handleCommitted(block?.rows ?? [])
      case 'write':
        return block === null ? this.#handleCommitted([row]) : void block.rows.push(row)
      case 'set': {
        const setting = { [statement.name]: statement.value }
        if (block === null) this.#settings = { ...this.#settings, ...setting }
        else block.settings = { ...block.settings, ...setting }
        return
      }
      case 'position': {
        const commits = [...this.#written, ...this.#carried].filter(isKept)
        if (value !== '') world.cookie = { position: value, commits }
        else if (commits.length > 0) world.violate('carried', 'the position is empty')
        return
      }
      case 'after': {
        const commits = world.cookie?.commits ?? []
        const isNews = (one: Commit) => one.lostBy === 'failover' && !this.#carried.includes(one)
        if (commits.some(isNews)) world.violate('loss', 'the position of a lost write is accepted')
        this.#carried.push(...commits)
      }
    }
  }

  #handleCommitted(rows: readonly number[]) {
    const { servers, throughNode, violate } = this.#world
    const commits = servers.commits.filter(({ row }) => rows.includes(row))
    if (commits.length !== rows.length) violate('own', 'a write is not committed exactly once')
    this.#written.push(...commits)
    throughNode.push(...commits)
  }

  #dueAt({ atMs, all, ofNode }: Moment): Due {
    const { servers } = this.#world
    const { received } = servers
    const { consistency, max_staleness: limit } = { ...this.#settings, ...this.#block?.settings }
    const level = consistency ?? (limit === undefined ? 'latest' : 'eventual')
    // The node learns the position of a write a moment later.
    const isUntold = (one: Commit) => !received.includes(one) && servers.wasJustBeforeOutage(one)
    const oldMs = atMs - 1_000 * parseFloat(limit ?? 'Infinity')
    return [
      ['own', this.#written.filter((one) => level !== 'latest' || !isUntold(one))],
      ['carried', [...this.#carried]],
      ['block', this.#block?.mayWrite === true ? all : []],
      ['strong', level === 'strong' ? all : []],
      ['latest', level === 'latest' ? all.filter((commit) => received.includes(commit)) : []],
      ['node', level === 'node' ? ofNode : []],
      ['age', all.filter((commit) => commit.atMs < oldMs)],
    ]
  }

  #checkRead(value: string, sent: Moment) {
    const [{ servers, violate }, block] = [this.#world, this.#block]
    const rows = (value.split(' ')[2] ?? '').split(',').map(Number)
    const shown = servers.commits.filter(({ row }) => rows.includes(row))
    const { consistency, max_staleness: limit } = { ...this.#settings, ...block?.settings }
    const isDefault = consistency === undefined && limit === undefined
    const due: Due = [
      ...(block?.due ?? this.#dueAt(sent)),
      ['order', isDefault ? (this.#seen ?? []) : []],
    ]
    for (const [promise, commits] of due) {
      const missed = commits.find((commit) => isKept(commit) && !shown.includes(commit))
      if (missed === undefined) continue
      violate(promise, `the read misses row ${missed.row}`)
      break
    }
    if (isDefault && this.#seen !== null) this.#seen = shown
    if (block?.isRepeatable === true && (block.shown ??= rowsOf(shown)) !== rowsOf(shown))
      violate('snapshot', `an earlier read saw [${block.shown}]`)
    for (const commit of this.#written) {
      if (commit.lostBy !== 'failover' || this.#told.has(commit)) continue
      this.#told.add(commit)
      violate('loss', `the read ran although row ${commit.row} is lost`)
    }
  }
}

const isVolatile = (one: Statement) => one.kind === 'read' && one.what === 'volatile'
const isKept = ({ lostBy }: Commit) => lostBy === null
const rowsOf = (commits: readonly Commit[]) => commits.map(({ row }) => row).join()

function takesSnapshot(statement: Statement): boolean {
  if (statement.kind === 'other') return statement.what === 'constant' || statement.what === 'lock'
  if (statement.kind === 'after') return statement.spelling === 'set_config'
  return statement.kind === 'read' || statement.kind === 'write'
}
