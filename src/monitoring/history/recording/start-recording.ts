/**
 * Writes measurements of the node to CSV files in its data folder: each sample for a week, minute
 * aggregates for three months. One chain of writes, some seconds apart, does all of it, and
 * nothing waits for it: a full, read-only or slow disk costs samples, never a query.
 */
import { join } from 'node:path'
import { writeFileAtomically } from '../../../base/files/atomic-write.ts'
import { background } from '../../../base/background.ts'
import { type TableFileSystem, tableFileSystem } from './csv-table.ts'
import { LatencyThinning } from '../core/latency-thinning.ts'
import { MetricChanges } from '../core/metric-changes.ts'
import { MinuteAggregates, type MinuteAggregate } from '../core/minute-aggregates.ts'
import { dayOf, type TableResolution } from '../core/retention.ts'
import type { NodeInspection } from '../../inspection.ts'
import { type Timer, waitAtMost } from '../../../base/time/clock.ts'
import type { MetricSample, MetricsSource } from '../../../base/metrics/exporter.ts'
import { NODES_FILE, TABLE_FILES, type TableName } from './columns.ts'
import type { Cell } from './csv-lines.ts'
import { DayFile } from './day-file.ts'
import { DiskHealth, type RecordingState } from './disk-health.ts'
import { HistoryPruner } from './history-pruner.ts'
import type { HistoryPacker } from './history-packer.ts'
import { nodesTable } from './nodes-table.ts'
import {
  type AggregateRow,
  latencyAggregateCells,
  latencyCells,
  type LatencyRow,
  loadAggregateCells,
  loadCells,
  type LoadRow,
  metricAggregateCells,
  metricCells,
  type MetricRow,
  seriesOf,
} from './table-rows.ts'
import { type TableRow, TableWriter } from './table-writer.ts'

export interface RecordingCounters {
  readonly rowsWritten: number
  /** Rows dropped because too many rows, peers or series were waiting. */
  readonly rowsDropped: number
}

export interface Recording extends RecordingState {
  readonly counters: RecordingCounters
  /** Writes all earlier samples, if the files can be written. Never rejects. */
  flush(): Promise<void>
}

export interface RecordingDeps {
  readonly inspection: Pick<
    NodeInspection,
    'clock' | 'log' | 'dataDir' | 'options' | 'pingIntervalMs' | 'members' | 'observe' | 'onClose'
  > &
    Partial<Pick<NodeInspection, 'status' | 'isPressed'>>
  /** Source of metrics/p2p.csv; if absent, the file is not written. */
  readonly metrics?: Pick<MetricsSource, 'samples'> | undefined
  readonly files?: TableFileSystem
  /** Packs finished files; if absent, they stay CSV. */
  readonly packer?: Pick<HistoryPacker, 'pack'>
}

/** A SIGKILL loses the samples of one interval. A shorter interval costs idle nodes more CPU. */
const FLUSH_INTERVAL_MS = 15_000
/** An overloaded host leaves out this many writes in a row, unless many rows wait. */
const POSTPONED = { writesMax: 3, rowsMax: 2_000 } as const
/** Time between two checks of the file sizes; in between they are estimated. */
const PRUNE_INTERVAL_MS = 600_000
/** Maximum time for the last write when the node stops. */
const CLOSE_TIMEOUT_MS = 2_000
const HUNG_AFTER_MS = 30_000
const PEERS_MAX = 20_000
const SERIES_MAX = 20_000
const tableNames = Object.keys(TABLE_FILES) as TableName[]

export function startRecording(deps: RecordingDeps): Recording {
  const recorder = new Recorder(deps)
  recorder.start()
  return recorder
}

/** A writer of any kind of row. */
type AnyWriter = Pick<TableWriter<TableRow>, 'file' | 'written' | 'dropped' | 'pending' | 'write'>

class Recorder implements Recording {
  readonly #deps: RecordingDeps
  readonly #health: DiskHealth
  readonly #pruner: HistoryPruner
  readonly #thinning = new LatencyThinning()
  readonly #changes = new MetricChanges({ seriesMax: SERIES_MAX })
  readonly #aggregates: Readonly<Record<TableName, MinuteAggregates>> = {
    latency: new MinuteAggregates({ keysMax: PEERS_MAX }),
    load: new MinuteAggregates({ keysMax: 2 }),
    p2p: new MinuteAggregates({ keysMax: SERIES_MAX }),
  }
  readonly #latency: TableWriter<LatencyRow>
  readonly #load: TableWriter<LoadRow>
  readonly #metrics: TableWriter<MetricRow>
  readonly #minutes: Readonly<Record<TableName, TableWriter<AggregateRow>>>
  readonly #writers: readonly AnyWriter[]
  #postponed = 0
  #statuses = new Map<string, string>()
  /** The current write; the next one waits for it. */
  #writing: Promise<void> = Promise.resolve()
  #waiting: Promise<void> | null = null
  #writeStartedMs: number | null = null
  #writeStartedWallMs = 0
  #nextPruneMs = 0
  #endedAtLastPrune = 0
  #nodesAtMs = -Infinity
  #nodesBytes = 0
  #isEnded = false
  #samplingFailed = false
  readonly #timers = new Map<'flush' | 'metrics', Timer>()

  constructor(deps: RecordingDeps) {
    this.#deps = deps
    const {
      inspection: {
        dataDir,
        log,
        options: { tables: limits },
      },
      files = tableFileSystem,
    } = deps
    this.#health = new DiskHealth(log)
    this.#pruner = new HistoryPruner({ dataDir, limits, files, log })
    const writer = <Row extends TableRow>(
      table: TableName,
      resolution: TableResolution,
      cells: (row: Row) => Cell[],
    ): TableWriter<Row> =>
      new TableWriter(
        new DayFile({ table, resolution, dataDir, bytesMax: limits.bytesMax, files, log }),
        cells,
      )
    this.#latency = writer('latency', 'raw', (row: LatencyRow) =>
      latencyCells(row, (peerId) => this.#statuses.get(peerId) ?? 'unhealthy'),
    )
    this.#load = writer('load', 'raw', loadCells)
    this.#metrics = writer('p2p', 'raw', metricCells)
    this.#minutes = {
      latency: writer('latency', '1m', latencyAggregateCells),
      load: writer('load', '1m', loadAggregateCells),
      p2p: writer('p2p', '1m', metricAggregateCells),
    }
    this.#writers = [this.#latency, this.#load, this.#metrics, ...Object.values(this.#minutes)]
  }

  get bytes(): number {
    return this.#pruner.closedBytes + this.#openBytes()
  }

  get counters(): RecordingCounters {
    const sum = (of: (writer: AnyWriter) => number): number =>
      this.#writers.reduce((total, writer) => total + of(writer), 0)
    return {
      rowsWritten: sum(({ written }) => written),
      rowsDropped:
        sum(({ dropped }) => dropped) +
        this.#changes.refused +
        Object.values(this.#aggregates).reduce((total, { refused }) => total + refused, 0),
    }
  }

  problem(): ReturnType<RecordingState['problem']> {
    const { clock } = this.#deps.inspection
    if (
      this.#health.problem !== null ||
      this.#writeStartedMs === null ||
      clock.nowMs() - this.#writeStartedMs < HUNG_AFTER_MS
    )
      return this.#health.problem
    return {
      code: 'unwritable',
      message: `A write to the history has taken more than ${HUNG_AFTER_MS / 1000} s. The node keeps running.`,
      sinceWallMs: this.#writeStartedWallMs,
    }
  }

  start(): void {
    const {
      inspection: { clock, observe, onClose, options },
      metrics,
    } = this.#deps
    const stopObserving = observe({
      handleRtt: (peerId, rttMs, source) => {
        if (this.#thinning.handleRtt(clock.nowMs(), peerId, source))
          this.#handleLatency(peerId, rttMs)
      },
      handleServerRtt: (address, rttMs) => this.#handleLatency(address, rttMs),
      handleLost: (peerId, source) => {
        if (this.#thinning.handleLost(clock.nowMs(), peerId, source))
          this.#handleLatency(peerId, null)
      },
      handleReading: ({ cpuPercent, memoryPercent }) => this.#handleLoad(cpuPercent, memoryPercent),
    })
    // Write at once, to repair files after a crash.
    background(this.flush())
    this.#every('flush', FLUSH_INTERVAL_MS, () => this.#flushUnlessPressed())
    if (metrics !== undefined)
      this.#every('metrics', options.tables.metricsIntervalMs, () => this.#sample(metrics))
    onClose('history', async () => {
      stopObserving()
      this.#isEnded = true
      for (const timer of this.#timers.values()) timer.cancel()
      for (const table of tableNames) this.#push(table, this.#aggregates[table].takeAll())
      await waitAtMost(clock, CLOSE_TIMEOUT_MS, this.flush())
    })
  }

  /** A call during a write waits for the next one, which includes the latest rows. */
  flush(): Promise<void> {
    this.#waiting ??= this.#writing.then(() => {
      this.#waiting = null
      this.#writing = this.#write()
      return this.#writing
    })
    return this.#waiting
  }

  async #flushUnlessPressed(): Promise<void> {
    const mayWait =
      this.#postponed < POSTPONED.writesMax &&
      this.#writers.every(({ pending }) => pending < POSTPONED.rowsMax)
    this.#postponed =
      mayWait && this.#deps.inspection.isPressed?.() === true ? this.#postponed + 1 : 0
    if (this.#postponed === 0) await this.flush()
  }

  #every(name: 'flush' | 'metrics', intervalMs: number, work: () => Promise<void>): void {
    if (this.#isEnded) return
    this.#timers.set(
      name,
      this.#deps.inspection.clock.setTimer(
        intervalMs,
        () => {
          // Start the next interval after this write, so that a slow disk gets no more work.
          background(work().finally(() => this.#every(name, intervalMs, work)))
        },
        'on-beat',
      ),
    )
  }

  #handleLatency(peerId: string, latencyMs: number | null): void {
    const wallMs = this.#deps.inspection.clock.wallMs()
    this.#latency.push({ wallMs, peerId, latencyMs })
    this.#push('latency', this.#aggregates.latency.handleSample(wallMs, peerId, latencyMs))
  }

  #handleLoad(cpuPercent: number, memoryPercent: number): void {
    const wallMs = this.#deps.inspection.clock.wallMs()
    this.#load.push({ wallMs, cpuPercent, memoryPercent })
    this.#push('load', this.#aggregates.load.handleSample(wallMs, 'cpu', cpuPercent))
    this.#aggregates.load.handleSample(wallMs, 'memory', memoryPercent)
  }

  async #sample(metrics: Pick<MetricsSource, 'samples'>): Promise<void> {
    const { clock, log } = this.#deps.inspection
    let samples: MetricSample[]
    try {
      samples = await metrics.samples()
      this.#samplingFailed = false
    } catch (error) {
      if (!this.#samplingFailed)
        log.warn(
          { err: error },
          'could not read the metrics for metrics/p2p.csv; retrying with the next interval',
        )
      this.#samplingFailed = true
      return
    }
    const wallMs = clock.wallMs()
    const rows = samples.map(({ name, labels, value }): MetricRow & { series: string } => {
      const row = { wallMs, metric: name, labels: JSON.stringify(labels), value }
      return { ...row, series: seriesOf(row) }
    })
    for (const row of this.#changes.handleFigures(dayOf(wallMs), rows)) {
      this.#metrics.push(row)
      this.#push('p2p', this.#aggregates.p2p.handleSample(wallMs, row.series, row.value))
    }
  }

  /** CPU and memory of a minute share a row. */
  #push(table: TableName, ended: readonly MinuteAggregate[]): void {
    for (const aggregates of table === 'load' ? [ended] : ended.map((one) => [one])) {
      const [first] = aggregates
      if (first !== undefined) this.#minutes[table].push({ wallMs: first.minuteWallMs, aggregates })
    }
  }

  /** Never rejects. */
  async #write(): Promise<void> {
    const { clock } = this.#deps.inspection
    if (!this.#health.canTry(clock.nowMs())) return
    this.#writeStartedMs = clock.nowMs()
    this.#writeStartedWallMs = clock.wallMs()
    const failures: unknown[] = []
    // If one file cannot be written, still write the others.
    const attempt = async (work: () => Promise<void>): Promise<void> => {
      await work().catch((error: unknown) => failures.push(error))
    }
    for (const table of tableNames)
      this.#push(table, this.#aggregates[table].takeEnded(clock.wallMs()))
    if (this.#latency.pending > 0 || this.#areNodesDue()) await attempt(() => this.#readMembers())
    for (const writer of this.#writers) await attempt(() => writer.write(clock.wallMs()))
    if (this.#isPruneDue()) await attempt(() => this.#prune())
    this.#writeStartedMs = null
    this.#health.handleAttempt(failures, { nowMs: clock.nowMs(), wallMs: clock.wallMs() })
  }

  /** A sample gets the status that its peer has some seconds later, when it is written. */
  async #readMembers(): Promise<void> {
    const { clock, dataDir, members } = this.#deps.inspection
    const views = members()
    this.#statuses = new Map(views.map(({ record: { peerId }, status }) => [peerId, status]))
    for (const { peerId, status } of this.#deps.inspection.status?.().listedServers ?? [])
      this.#statuses.set(peerId, status)
    if (!this.#areNodesDue()) return
    this.#nodesAtMs = clock.nowMs()
    const content = nodesTable(views, clock.wallMs())
    await writeFileAtomically(join(dataDir, NODES_FILE), content, { mode: 'replace' })
    this.#nodesBytes = Buffer.byteLength(content)
  }

  /** True once per ping interval. */
  #areNodesDue(): boolean {
    const { clock, pingIntervalMs } = this.#deps.inspection
    return clock.nowMs() - this.#nodesAtMs >= pingIntervalMs()
  }

  /** True at intervals, if the history is too large, and after a file moved into the history. */
  #isPruneDue(): boolean {
    const { clock, options } = this.#deps.inspection
    return (
      clock.nowMs() >= this.#nextPruneMs ||
      this.bytes > options.tables.bytesMax ||
      this.#endedFiles() !== this.#endedAtLastPrune
    )
  }

  #endedFiles(): number {
    return this.#writers.reduce((sum, { file }) => sum + file.ended, 0)
  }

  async #prune(): Promise<void> {
    const { clock, options, isPressed } = this.#deps.inspection
    this.#nextPruneMs = clock.nowMs() + PRUNE_INTERVAL_MS
    this.#endedAtLastPrune = this.#endedFiles()
    const openNames = new Set(
      this.#writers.flatMap(({ file: { historyName } }) =>
        historyName === null ? [] : [historyName],
      ),
    )
    await this.#pruner.prune(
      { nowMs: clock.nowMs(), wallMs: clock.wallMs() },
      { openNames, openBytes: this.#openBytes() },
    )
    // Packing needs an engine. It waits out an overload, unless files might be deleted for that.
    if (isPressed?.() === true && this.bytes < options.tables.bytesMax / 2) return
    // Runs in the background. Packed files have other sizes, so look at them with the next write.
    background(
      this.#deps.packer?.pack(openNames).then((packed) => {
        if (packed > 0) this.#nextPruneMs = 0
      }),
    )
  }

  #openBytes(): number {
    return this.#writers.reduce((sum, { file }) => sum + file.bytes, this.#nodesBytes)
  }
}
