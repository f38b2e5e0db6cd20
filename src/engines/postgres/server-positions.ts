/**
 * Positions in the write-ahead log of a server: that of a write, for the session that made it, and
 * whether a read here sees the write at a position.
 */
import { coverageOf, type Coverage } from './core/coverage.ts'
import {
  parseLsn,
  type Position,
  readPosition,
  writePosition,
} from '../../query-protocol/core/position.ts'
import { MeshError } from '../../base/errors.ts'
import type { PostgresFailover } from './failover.ts'
import type { ServerState, ServerWatch } from './server-watch.ts'
import { cancelledError } from '../engine-errors.ts'

/** The answer to `POSITION_QUERY`. */
export type PositionRow = ReadonlyArray<string | null>
/** Reads the position in it; null if it is unknown. */
export type PositionReader = (row: PositionRow) => string | null
type Rows = ReadonlyArray<ReadonlyArray<string | null>>
type Line = Pick<Position, 'system' | 'timeline'>

export interface ServerPositionsParts {
  readonly database: string
  readonly watch: Pick<ServerWatch, 'state' | 'query' | 'poll'>
  readonly failover: Pick<PostgresFailover, 'isReplaced' | 'inUse'>
}

/**
 * Where the log ends after a commit on the same connection. Others may have written a little more
 * meanwhile: in a failover right then, a write may be reported as lost that is there. The name of
 * the WAL file starts with the timeline.
 */
export const POSITION_QUERY =
  'SELECT pg_catalog.pg_current_wal_insert_lsn()::text, pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_insert_lsn())'

const REPLAYED_QUERY =
  'SELECT pg_catalog.pg_last_wal_replay_lsn()::text, (SELECT received_tli FROM pg_catalog.pg_stat_wal_receiver)'

/** Longer than healthy replicas lag. After that the primary answers sooner. */
const REPLAY_WAIT_MS = 100
/** After a wait in vain, reads are passed on at once for this long. */
const HOPELESS_MS = 1_000
const STATE_CHANGES_MAX = 3
const PAGE_BYTES = 8_192n
const SEGMENT_BYTES = 16n << 20n
const PAGE_HEADER_BYTES = 24n
const SEGMENT_HEADER_BYTES = 40n

export class ServerPositions {
  readonly #parts: ServerPositionsParts
  /** The line of history that the facts below belong to, and the role on it. */
  #of = ''
  #replayed = 0n
  #ends: ReadonlyMap<number, bigint> = new Map()
  #endsBy: bigint | null = null
  #learning: Promise<void> | null = null
  #polling: Promise<void> | null = null
  #hopelessUntilMs = 0

  constructor(parts: ServerPositionsParts) {
    this.#parts = parts
  }

  /**
   * Learns where the earlier timelines ended. A promoted server forgets it when it restarts, so
   * call this when its role has changed.
   */
  handleChange(): void {
    if (this.#parts.watch.state.ready) void this.#learnEnds()
  }

  /** Absent for a server that does not tell its history: it may not know the query either. */
  reader(isWanted: boolean | undefined): PositionReader | undefined {
    return isWanted === true && this.#parts.watch.state.history !== null
      ? (row) => this.#positionIn(row)
      : undefined
  }

  #positionIn([lsnText, file]: PositionRow): string | null {
    const line = lineOf(this.#parts.watch.state)
    const lsn = parseLsn(lsnText ?? '')
    const timeline = Number.parseInt(file?.slice(0, 8) ?? '', 16)
    return line === null || lsn === null || !(timeline > 0)
      ? null
      : writePosition({ system: line.system, timeline, lsn: withoutHeader(lsn) })
  }

  /** Implements `QueryEngine.awaitPosition`. */
  async await(text: string, signal: AbortSignal): Promise<string> {
    const wanted = readPosition(text)
    if (wanted === null)
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${JSON.stringify(text)} is no position of ${this.#parts.database}`,
        {
          nextStep: 'Pass the position that an earlier answer had, unchanged.',
          details: { started: 'no' },
        },
      )
    const line = lineOf(this.#parts.watch.state)
    if (line?.system === wanted.system && line.timeline > wanted.timeline) await this.#knowEnds()
    let coverage = this.#coverageOf(wanted)
    if (coverage === 'behind') coverage = await this.#waitFor(wanted, signal)
    if (coverage === 'lost') throw this.#lostError(text)
    if (coverage !== 'has') throw this.#behindError()
    return this.#translated(wanted)
  }

  #coverageOf(wanted: Position): Coverage {
    const {
      watch: { state },
      failover: { isReplaced, inUse },
    } = this.#parts
    this.#keepTo(state)
    return coverageOf(wanted, {
      isPrimary: state.role === 'primary' && !isReplaced,
      line: isReplaced ? null : lineOf(state),
      newestTimeline: inUse?.system === wanted.system ? inUse.timeline : 0,
      replayed: this.#replayed,
      ends: this.#ends,
      endsBy: this.#endsBy,
    })
  }

  /** Polls ever more slowly, together with the other reads that wait. */
  async #waitFor(wanted: Position, signal: AbortSignal): Promise<Coverage> {
    const startedMs = performance.now()
    for (let delayMs = 1; ; delayMs *= 2) {
      await this.#poll()
      if (signal.aborted) throw cancelledError()
      const coverage = this.#coverageOf(wanted)
      if (coverage !== 'behind') return coverage
      const nowMs = performance.now()
      if (nowMs < this.#hopelessUntilMs) return coverage
      const leftMs = startedMs + REPLAY_WAIT_MS - nowMs
      if (leftMs <= 0) {
        this.#hopelessUntilMs = nowMs + HOPELESS_MS
        return coverage
      }
      await new Promise((resolve) => {
        setTimeout(resolve, Math.min(delayMs, leftMs))
      })
    }
  }

  /** One question at a time: its answer serves all reads that wait. */
  #poll(): Promise<void> {
    return (this.#polling ??= this.#askReplayed().finally(() => {
      this.#polling = null
    }))
  }

  async #askReplayed(): Promise<void> {
    const { watch } = this.#parts
    const { state } = watch
    const [[lsn, timeline] = []] = (await watch.query(REPLAYED_QUERY, [])) ?? []
    // The replica follows another timeline since the watch has looked.
    if (typeof timeline === 'string' && Number(timeline) !== lineOf(state)?.timeline) {
      await watch.poll()
      return
    }
    this.#keepTo(state)
    const replayed = parseLsn(lsn ?? '')
    if (replayed !== null && replayed > this.#replayed) this.#replayed = replayed
  }

  #keepTo({ history, role }: ServerState): void {
    const of = `${history} ${role}`
    // A server that is down may come back with the same history.
    if (history === null || of === this.#of) return
    this.#of = of
    this.#replayed = 0n
    this.#ends = new Map()
    this.#endsBy = null
    this.#learning = null
  }

  /** A server that is promoted meanwhile is asked again: only then does it tell. */
  async #knowEnds(): Promise<void> {
    for (let changes = 0; changes < STATE_CHANGES_MAX; changes++) {
      this.#keepTo(this.#parts.watch.state)
      const of = this.#of
      await this.#learnEnds()
      this.#keepTo(this.#parts.watch.state)
      if (of === this.#of) return
    }
  }

  #learnEnds(): Promise<void> {
    const { state } = this.#parts.watch
    this.#keepTo(state)
    const line = lineOf(state)
    if (line === null || line.timeline === 1) return Promise.resolve()
    return (this.#learning ??= this.#askEnds(this.#of, line.timeline))
  }

  async #askEnds(of: string, timeline: number): Promise<void> {
    const { watch } = this.#parts
    const ends = historyOf(await this.#historyFile(timeline))
    // A promoted server remembers where its recovery ended: there its timeline began. After a crash
    // it is where it recovered to, which is later.
    const answer =
      watch.state.role === 'primary'
        ? await watch.query('SELECT pg_catalog.pg_last_wal_replay_lsn()::text', [])
        : []
    if (of !== this.#of) return
    if (answer === null) {
      // The next read asks again.
      this.#learning = null
      return
    }
    const [[replayed] = []] = answer
    this.#ends = ends
    this.#endsBy = parseLsn(replayed ?? '')
  }

  /** Only some roles may read it. The server would log each refusal, so ask for the right first. */
  async #historyFile(timeline: number): Promise<string> {
    const ask = async (sql: string, values: readonly unknown[]): Promise<Rows> =>
      (await this.#parts.watch.query(sql, values)) ?? []
    const right = "SELECT has_function_privilege('pg_catalog.pg_read_file(text)', 'execute')"
    if ((await ask(right, []))[0]?.[0] !== 't') return ''
    const name = timeline.toString(16).toUpperCase().padStart(8, '0')
    const rows = await ask('SELECT pg_catalog.pg_read_file($1)', [`pg_wal/${name}.history`])
    return rows[0]?.[0] ?? ''
  }

  /** The same place on the newest timeline, so that each replica can judge it. */
  #translated(wanted: Position): string {
    const line = lineOf(this.#parts.watch.state)
    if (line === null) return writePosition(wanted)
    return writePosition({ ...line, lsn: line.system === wanted.system ? wanted.lsn : 0n })
  }

  #behindError(): MeshError {
    return new MeshError(
      'ERR_TOO_STALE',
      `this copy of ${this.#parts.database} does not have the last write of the session yet`,
      {
        nextStep: 'Try again shortly, and leave out local-only, so that another copy can answer.',
        details: { started: 'no', reason: 'position' },
      },
    )
  }

  #lostError(text: string): MeshError {
    const line = lineOf(this.#parts.watch.state) as Line
    return new MeshError(
      'ERR_WRITE_LOST',
      `a failover of ${this.#parts.database} lost the last write of the session: the new primary took over before it had received ${text}`,
      { details: { started: 'no', position: writePosition({ ...line, lsn: 0n }) } },
    )
  }
}

function lineOf({ history }: ServerState): Line | null {
  const [system, timeline] = history?.split('/') ?? []
  return system === undefined || timeline === undefined
    ? null
    : { system, timeline: Number(timeline) }
}

/**
 * At the start of a page the server names the place behind its header. A replica that has replayed
 * everything is before it until the next record comes.
 */
function withoutHeader(lsn: bigint): bigint {
  if (lsn % PAGE_BYTES === PAGE_HEADER_BYTES) return lsn - PAGE_HEADER_BYTES
  return lsn % SEGMENT_BYTES === SEGMENT_HEADER_BYTES ? lsn - SEGMENT_HEADER_BYTES : lsn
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
