/**
 * Works with positions in a server's write-ahead log: reads the position of a write, and checks
 * whether a read on this server sees the write at a position.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import { FAR_MS, type Finish } from '../../base/time/shared-question.ts'
import {
  isAtOrBefore,
  isSameTimeline,
  laterPosition,
  parseLsn,
  readPosition,
  writeLsn,
  writePosition,
  type Position,
} from '../../query-protocol/core/position.ts'
import { cancelledError } from '../engine-errors.ts'
import { CommitProof, HAS_COMMITS, isHeldBack } from './commits/commit-proof.ts'
import {
  type CommitQuestion,
  type Commits,
  COMMITS_COLUMNS,
  COMMITS_MAX,
  idsIn,
  IS_SETTLED_QUERY,
  RecentCommits,
} from './commits/recent-commits.ts'
import { STANDBYS_QUERY, standbysIn, type StandbysAnswer } from './commits/standbys.ts'
import { coverageOf, type Coverage } from './core/coverage.ts'
import type { PostgresFailover } from './failover.ts'
import type { HistoryCheck } from './history-check.ts'
import { STARTED_US } from './server-reading.ts'
import type { ServerState, ServerWatch } from './server-watch.ts'

/** The answer to `POSITION_QUERY`. */
export type PositionRow = ReadonlyArray<string | null>
/** Finds the position of a commit from the row; null if it is unknown. Never rejects. */
export type PositionReader = (row: PositionRow) => Promise<string | null>
type Rows = ReadonlyArray<ReadonlyArray<string | null>>
type Lineage = Pick<Position, 'system' | 'timeline'>

export interface ServerPositionsDeps {
  readonly database: string
  readonly watch: Pick<ServerWatch, 'state' | 'queryServer' | 'whenAnswered' | 'poll'> &
    Partial<Pick<ServerWatch, 'roundTripMs'>>
  readonly failover: Pick<PostgresFailover, 'isReplaced' | 'inUse'>
  /** Asks the primary for `commitsFor`. Never rejects. */
  readonly askCommits?: (question: CommitQuestion) => Promise<Commits | null>
  /** See `SynchronousStandbys.lasting`. */
  readonly lasting?: (position: string) => Promise<string>
  readonly history?: Pick<HistoryCheck, 'isAstray' | 'confirm'>
}

/**
 * Reads the end of the log after a commit on the same connection. Other sessions may have written
 * more meanwhile, which copies/synchronous-standbys.ts leaves out again. The name of
 * the WAL file starts with the timeline. The sizes of segments and pages differ between servers.
 */
const POSITION_COLUMNS = `pg_catalog.pg_current_wal_insert_lsn()::text,
  pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_insert_lsn()),
  pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_segment_size'))::text,
  pg_catalog.current_setting('wal_block_size')`
export const POSITION_QUERY = `SELECT ${POSITION_COLUMNS}`
/** Returns the same row as one value, with spaces between its columns. */
export const POSITION_VALUE_QUERY = `SELECT pg_catalog.concat_ws(' ', ${POSITION_COLUMNS})`

/**
 * Reads the insert position, because an asynchronous commit is visible before it is written. The
 * snapshot is taken first, so the position covers every commit in it.
 */
const COMMITTED_QUERY = `${POSITION_QUERY}, pg_catalog.txid_current_snapshot()::text,
  pg_catalog.concat(pg_catalog.pg_backend_pid(), pg_catalog.pg_postmaster_start_time())`
/** Costs the server a fraction of `COMMITTED_QUERY`, and is enough while no transaction ends. */
const SNAPSHOT_QUERY = 'SELECT pg_catalog.txid_current_snapshot()'

const REPLAYED_QUERY = `SELECT pg_catalog.pg_last_wal_replay_lsn()::text,
  (SELECT received_tli FROM pg_catalog.pg_stat_wal_receiver),
  pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot()), ${STARTED_US},
  pg_catalog.pg_last_wal_receive_lsn()::text`

/**
 * A log that breaks off within a record ends at a page, and its rest is never replayed. A replica
 * without a receiver knows of no end. In both cases it has all once its recovery waits for more.
 */
const RECEIVED_QUERY = `SELECT CASE
    WHEN (lsn - '0/0') % pg_catalog.current_setting('wal_block_size')::int > 0 THEN lsn
    WHEN EXISTS (SELECT FROM pg_catalog.pg_stat_get_activity(NULL) WHERE backend_type = 'startup'
      AND wait_event IN ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval')) THEN '0/0'
    ELSE lsn END::text,
  pg_catalog.pg_last_wal_replay_lsn()::text
  FROM pg_catalog.pg_last_wal_receive_lsn() AS lsn WHERE pg_catalog.pg_is_in_recovery()`

/** Maximum wait for replay. Healthy replicas lag less; beyond it the primary responds sooner. */
const REPLAY_WAIT_MS = 100
/** After a wait has timed out, reads skip the wait for this long. */
const SKIP_WAIT_MS = 1_000
const STATE_CHANGES_MAX = 3
const PAGE_HEADER_BYTES = 24n
const SEGMENT_HEADER_BYTES = 40n
const NEVER = new AbortController().signal

export class ServerPositions {
  readonly #deps: ServerPositionsDeps
  /** The timeline and role for which the fields below are cached. */
  #cacheKey = ''
  #replayed = 0n
  #ends: ReadonlyMap<number, bigint> = new Map()
  #endsBy: bigint | null = null
  #learning: Promise<void> | null = null
  #polling: Promise<void> | null = null
  #skipWaitUntilMs = 0
  #received = 0n
  /** All transactions below this ID have ended at the replica. */
  #endedBelow = 0n
  readonly #proof: CommitProof
  /** Whether the last wait has ended by that proof, so that the next one begins with it. */
  #needsProof = false
  readonly #recent = new RecentCommits()
  /** The primary's last snapshot, and its position when that snapshot was first seen. */
  #committed: { readonly snapshot: string; readonly position: string | null } | null = null
  /** Whether the last two questions have found the same snapshot. */
  #isSnapshotSteady = false

  constructor(deps: ServerPositionsDeps) {
    this.#deps = deps
    this.#proof = new CommitProof(deps.askCommits ?? (() => Promise.resolve(null)))
  }

  /**
   * Reads where the earlier timelines ended. Call it when the server's role has changed, because a
   * promoted server forgets this when it restarts.
   */
  handleChange(): void {
    // A server that has restarted may be at an earlier position.
    this.#committed = null
    this.#forgetProgress()
    if (this.#deps.watch.state.ready) background(this.#learnEnds())
  }

  /** A proof holds for one life of the primary. */
  forgetProofs(): void {
    this.#proof.forget()
  }

  #forgetProgress(): void {
    this.#replayed = this.#received = this.#endedBelow = 0n
    this.#proof.forget()
    this.#recent.forget()
  }

  /** Returns no reader for a server that reports no timeline: it may not know the query either. */
  reader(isWanted: boolean | undefined): PositionReader | undefined {
    if (isWanted !== true || this.#deps.watch.state.history === null) return undefined
    return async (row) => {
      const position = this.#positionIn(row)
      return position && ((await this.#deps.lasting?.(position)) ?? position)
    }
  }

  /** Calls back with what `QueryEngine.currentPosition` returns, and never at once. */
  whenCurrent(finish: Finish<string>): void {
    const { watch } = this.#deps
    const read = (): void => background(this.#read().then(finish), () => finish(null))
    const { role, history } = watch.state
    if ((watch.roundTripMs ?? 0) >= FAR_MS || history === null) return read()
    if (role !== 'primary') {
      const lineage = lineageOf(watch.state) as Lineage
      return watch.whenAnswered(REPLAYED_QUERY, (rows) =>
        finish(positionAt(lineage, rows?.[0]?.[0])),
      )
    }
    if (!this.#isSnapshotSteady) return read()
    watch.whenAnswered(SNAPSHOT_QUERY, (rows) => {
      const committed = this.#committed
      if (committed !== null && committed.snapshot === rows?.[0]?.[0]) finish(committed.position)
      else read()
    })
  }

  async #read(): Promise<string | null> {
    const { watch } = this.#deps
    const { state } = watch
    if (state.history === null) return null
    const isPrimary = state.role === 'primary'
    const row =
      (await watch.queryServer(isPrimary ? COMMITTED_QUERY : REPLAYED_QUERY, []))?.[0] ?? []
    const [lsnText, , , , snapshot] = row
    if (!isPrimary || typeof snapshot !== 'string')
      return positionAt(lineageOf(state) as Lineage, lsnText)
    // While no transaction ends, the log grows only by records that no read needs, such as those of
    // open transactions. The server may not send them to its replicas for many seconds.
    this.#isSnapshotSteady = this.#committed?.snapshot === snapshot
    if (this.#committed?.snapshot !== snapshot)
      this.#committed = { snapshot, position: this.#addLandmark(row) }
    return this.#committed.position
  }

  /** Implements `QueryEngine.receivedPosition`. */
  async received(): Promise<string | null> {
    const { watch, history } = this.#deps
    const lineage = lineageOf(watch.state)
    if (lineage === null || watch.state.isSeveral === true || history?.isAstray === true)
      return null
    const [row = []] = (await watch.queryServer(RECEIVED_QUERY, [])) ?? []
    const [received = null, replayed = null] = row.map((lsn) => positionAt(lineage, lsn))
    return received === null || replayed === null ? null : laterPosition(received, replayed)
  }

  /** Takes an answer to `COMMITTED_QUERY`, and returns its position. */
  #addLandmark(row: PositionRow): string | null {
    const [text, [, , , , snapshot, source]] = [this.#positionIn(row), row]
    const position = readPosition(text ?? '')
    if (position && snapshot)
      this.#recent.add(`${source} ${position.timeline}`, snapshot, position.lsn)
    return text
  }

  /** Lists the commits of this primary that a replica may lack. Null if that would not help. */
  async commitsFor(question: CommitQuestion): Promise<Commits | null> {
    const { watch, failover } = this.#deps
    if (watch.state.role !== 'primary' || failover.isReplaced) return null
    // The snapshot of the list must be taken after this answer.
    const settled = await watch.queryServer(IS_SETTLED_QUERY, [writeLsn(question.wanted.lsn)])
    if (settled?.[0]?.[0] !== 't') return null
    const [{ running, from }, { source }] = [this.#recent.doubtfulFor(question), this.#recent]
    const values = [`{${running.join()}}`, String(from)]
    const [row = []] =
      (await watch.queryServer(`${COMMITTED_QUERY}, ${COMMITS_COLUMNS}`, values)) ?? []
    const position = this.#addLandmark(row)
    const [list, flushedText, isSlow] = row.slice(-3)
    const flushed = parseLsn(flushedText ?? '')
    const isSameLog =
      isSameTimeline(position ?? '', writePosition(question.wanted)) &&
      (from === question.endedBelow || source === this.#recent.source)
    if (!isSameLog || typeof list !== 'string' || flushed === null) return null
    const ids = idsIn(list)
    return ids.length > COMMITS_MAX ? null : { ids, flushed, isSlowToFlush: isSlow === 't' }
  }

  async standbys(): Promise<StandbysAnswer | null> {
    const { watch } = this.#deps
    const isAsked = watch.state.role === 'primary' && watch.state.history !== null
    const rows = isAsked ? await watch.queryServer(STANDBYS_QUERY, []) : null
    return rows && standbysIn(rows)
  }

  #positionIn(row: PositionRow): string | null {
    return positionIn(row, lineageOf(this.#deps.watch.state)?.system)
  }

  /** Implements `Copy.reaches`. Its read can go elsewhere, so it waits for no unsent commit. */
  async reaches(text: string): Promise<boolean | null> {
    try {
      await this.await(text, NEVER, false)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      return error.details['isUnsent'] === true ? null : false
    }
    const { watch } = this.#deps
    if (watch.state.role !== 'primary' || isAtOrBefore(text, this.#committed?.position)) return true
    // A client may have made the position up.
    const end = this.#positionIn((await watch.queryServer(POSITION_QUERY, []))?.[0] ?? [])
    return end !== null && (isAtOrBefore(text, end) || !isSameTimeline(text, end))
  }

  /** Implements `QueryEngine.awaitPosition`. */
  async await(text: string, signal: AbortSignal, waitsForUnsent = true): Promise<string> {
    const wanted = readPosition(text)
    if (wanted === null)
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${JSON.stringify(text)} is no position of ${this.#deps.database}`,
        {
          nextStep: 'Pass the position that an earlier answer had, unchanged.',
          details: { started: 'no' },
        },
      )
    const lineage = lineageOf(this.#deps.watch.state)
    if (lineage?.system === wanted.system && lineage.timeline > wanted.timeline)
      await this.#knowEnds()
    let coverage: Coverage | 'unsent' = this.#coverageOf(wanted)
    if (coverage === 'behind') coverage = await this.#waitFor(wanted, signal, waitsForUnsent)
    if (coverage === 'lost') throw this.#lostError(text)
    if (coverage !== 'has') throw this.#behindError(coverage === 'unsent')
    const isOwnTimeline = wanted.timeline === lineageOf(this.#deps.watch.state)?.timeline
    if (isOwnTimeline && (await this.#deps.history?.confirm()) === false) throw this.#behindError()
    return this.#translated(wanted)
  }

  #coverageOf(wanted: Position): Coverage {
    const {
      watch: { state },
      failover: { isReplaced, inUse },
    } = this.#deps
    this.#resetIfChanged(state)
    return coverageOf(wanted, {
      isPrimary: state.role === 'primary' && !isReplaced,
      lineage:
        isReplaced || state.isSeveral === true || this.#deps.history?.isAstray === true
          ? null
          : lineageOf(state),
      newestTimeline: inUse?.system === wanted.system ? inUse.timeline : 0,
      replayed: this.#isLevelWith(wanted) ? wanted.lsn : this.#replayed,
      ends: this.#ends,
      endsBy: this.#endsBy,
    })
  }

  #isLevelWith(wanted: Position): boolean {
    return (
      this.#proof.covers(wanted) && wanted.timeline === lineageOf(this.#deps.watch.state)?.timeline
    )
  }

  /** Polls with exponential backoff, sharing each poll with the other waiting reads. */
  async #waitFor(
    wanted: Position,
    signal: AbortSignal,
    waitsForUnsent: boolean,
  ): Promise<Coverage | 'unsent'> {
    const startedMs = performance.now()
    const proof = this.#proof
    for (let delayMs = 1; ; delayMs *= 2) {
      const { awaited } = proof
      await this.#poll()
      if (signal.aborted) throw cancelledError()
      const coverage = this.#coverageOf(wanted)
      if (coverage !== 'behind') {
        this.#needsProof = this.#replayed < wanted.lsn
        return coverage
      }
      const isListed = awaited === proof.awaited && awaited?.positions.includes(wanted.lsn) === true
      if (isListed && !waitsForUnsent && isHeldBack(awaited, this.#replayed)) return 'unsent'
      const nowMs = performance.now()
      const mayWait = nowMs >= this.#skipWaitUntilMs
      // At the first poll, the rest of the log is usually on its way.
      if ((delayMs > 1 || !mayWait || this.#needsProof) && this.#received < wanted.lsn)
        proof.examine({ wanted, replayed: this.#replayed, endedBelow: this.#endedBelow }, nowMs)
      if (!mayWait) return coverage
      const leftMs = startedMs + REPLAY_WAIT_MS - nowMs
      if (leftMs <= 0) {
        this.#skipWaitUntilMs = nowMs + SKIP_WAIT_MS
        return coverage
      }
      await new Promise<void>((resolve) => {
        setTimeout(resolve, Math.min(delayMs, leftMs))
        if (proof.answer !== null) background(proof.answer.then((hasList) => hasList && resolve()))
      })
    }
  }

  /** Runs one query at a time, whose result serves all waiting reads. */
  #poll(): Promise<void> {
    return (this.#polling ??= this.#askReplayed().finally(() => {
      this.#polling = null
    }))
  }

  async #askReplayed(): Promise<void> {
    const { watch } = this.#deps
    const { state } = watch
    const { awaited } = this.#proof
    const answer = await (awaited === null
      ? watch.queryServer(REPLAYED_QUERY, [])
      : watch.queryServer(`${REPLAYED_QUERY}, ${HAS_COMMITS}`, [`{${awaited.ids.join()}}`]))
    const [[lsn, timeline, endedBelow, startedUs, received, hasCommits] = []] = answer ?? []
    // Since the watch last polled, the replica has switched timelines, or another one answers.
    if (
      differs(timeline, lineageOf(state)?.timeline) ||
      differs(startedUs, watch.state.report?.startedUs)
    ) {
      await watch.poll()
      return
    }
    this.#resetIfChanged(state)
    this.#endedBelow = BigInt(endedBelow ?? 0)
    this.#received = parseLsn(received ?? '') ?? 0n
    if (awaited !== null && hasCommits === 't') this.#proof.handleArrived(awaited)
    const replayed = parseLsn(lsn ?? '')
    if (replayed !== null && replayed > this.#replayed) this.#replayed = replayed
  }

  #resetIfChanged({ history, role }: ServerState): void {
    const cacheKey = `${history} ${role}`
    // A server that is down may come back with the same history.
    if (history === null || cacheKey === this.#cacheKey) return
    this.#cacheKey = cacheKey
    this.#forgetProgress()
    this.#ends = new Map()
    this.#endsBy = null
    this.#learning = null
  }

  /**
   * Reads the timeline ends, and again if the server is promoted meanwhile, since it then knows
   * more.
   */
  async #knowEnds(): Promise<void> {
    for (let changes = 0; changes < STATE_CHANGES_MAX; changes++) {
      this.#resetIfChanged(this.#deps.watch.state)
      const cacheKey = this.#cacheKey
      await this.#learnEnds()
      this.#resetIfChanged(this.#deps.watch.state)
      if (cacheKey === this.#cacheKey) return
    }
  }

  #learnEnds(): Promise<void> {
    const { state } = this.#deps.watch
    this.#resetIfChanged(state)
    const lineage = lineageOf(state)
    if (lineage === null || lineage.timeline === 1) return Promise.resolve()
    return (this.#learning ??= this.#askEnds(this.#cacheKey, lineage.timeline))
  }

  async #askEnds(cacheKey: string, timeline: number): Promise<void> {
    const { watch } = this.#deps
    const ends = historyOf(await this.#historyFile(timeline))
    // A promoted server remembers where its recovery ended, which is where its timeline began.
    // After a crash it reports the end of crash recovery, which is later.
    const answer =
      watch.state.role === 'primary'
        ? await watch.queryServer('SELECT pg_catalog.pg_last_wal_replay_lsn()::text', [])
        : []
    if (cacheKey !== this.#cacheKey) return
    if (answer === null) {
      // The next read asks again.
      this.#learning = null
      return
    }
    const [[replayed] = []] = answer
    this.#ends = ends
    this.#endsBy = parseLsn(replayed ?? '')
  }

  /**
   * Reads the timeline's history file. Checks the privilege first: the server logs each refusal.
   */
  async #historyFile(timeline: number): Promise<string> {
    const ask = async (sql: string, values: readonly unknown[]): Promise<Rows> =>
      (await this.#deps.watch.queryServer(sql, values)) ?? []
    const right = "SELECT has_function_privilege('pg_catalog.pg_read_file(text)', 'execute')"
    if ((await ask(right, []))[0]?.[0] !== 't') return ''
    const name = timeline.toString(16).toUpperCase().padStart(8, '0')
    const rows = await ask('SELECT pg_catalog.pg_read_file($1)', [`pg_wal/${name}.history`])
    return rows[0]?.[0] ?? ''
  }

  /** Translates the position to the newest timeline, so that every replica can compare it. */
  #translated(wanted: Position): string {
    const lineage = lineageOf(this.#deps.watch.state)
    if (lineage === null) return writePosition(wanted)
    return writePosition({ ...lineage, lsn: lineage.system === wanted.system ? wanted.lsn : 0n })
  }

  #behindError(isUnsent = false): MeshError {
    return new MeshError(
      'ERR_TOO_STALE',
      `this copy of ${this.#deps.database} does not have the last write of the session yet`,
      {
        nextStep: 'Try again shortly, and leave out local-only, so that another copy can answer.',
        details: { started: 'no', reason: 'position', ...(isUnsent && { isUnsent }) },
      },
    )
  }

  #lostError(text: string): MeshError {
    const lineage = lineageOf(this.#deps.watch.state) as Lineage
    return new MeshError(
      'ERR_WRITE_LOST',
      `a failover of ${this.#deps.database} lost the last write of the session: the new primary took over before it had received ${text}`,
      { details: { started: 'no', position: writePosition({ ...lineage, lsn: 0n }) } },
    )
  }
}

/** Reads the answer to `POSITION_QUERY` from a server of this system. */
export function positionIn(
  [lsnText, file, segmentBytes, pageBytes]: PositionRow,
  system: string | undefined,
): string | null {
  const lsn = parseLsn(lsnText ?? '')
  const timeline = Number.parseInt(file?.slice(0, 8) ?? '', 16)
  if (system === undefined || lsn === null || !(timeline > 0) || !segmentBytes || !pageBytes)
    return null
  const end = withoutHeader(lsn, BigInt(segmentBytes), BigInt(pageBytes))
  return writePosition({ system, timeline, lsn: end })
}

function differs(answered: string | null | undefined, known: number | undefined): boolean {
  return typeof answered === 'string' && Number(answered) !== known
}

function lineageOf({ history }: ServerState): Lineage | null {
  const [system, timeline] = history?.split('/') ?? []
  return system === undefined || timeline === undefined
    ? null
    : { system, timeline: Number(timeline) }
}

/**
 * At the start of a page the server reports the LSN after the page header. A replica that has
 * replayed everything stays before the header until the next record arrives.
 */
function withoutHeader(lsn: bigint, segmentBytes: bigint, pageBytes: bigint): bigint {
  if (lsn % pageBytes === PAGE_HEADER_BYTES) return lsn - PAGE_HEADER_BYTES
  return lsn % segmentBytes === SEGMENT_HEADER_BYTES ? lsn - SEGMENT_HEADER_BYTES : lsn
}

/** Lines of `TIMELINE<tab>LSN<tab>REASON`: where each earlier timeline ended. */
function historyOf(file: string): ReadonlyMap<number, bigint> {
  const ends = new Map<number, bigint>()
  for (const line of file.split('\n')) {
    const [timeline, lsnText] = line.trim().split(/\s+/)
    const lsn = parseLsn(lsnText ?? '')
    if (lsn !== null && /^\d+$/.test(timeline ?? '')) ends.set(Number(timeline), lsn)
  }
  return ends
}

function positionAt(lineage: Lineage, lsnText: string | null | undefined): string | null {
  const lsn = parseLsn(lsnText ?? '')
  return lsn === null ? null : writePosition({ ...lineage, lsn })
}
