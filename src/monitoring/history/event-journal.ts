/**
 * Remembers what happened in the mesh, as marks for charts: members that came and went, alerts and
 * drills. The latest are in memory. A file keeps them for the next run of the node.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { background } from '../../base/background.ts'
import { CsvTable } from './recording/csv-table.ts'
import type { NodeInspection } from '../inspection.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { EventView } from '../events/views.ts'
import type { HistoryEventView } from './views.ts'
import { HISTORY_FOLDER } from './recording/columns.ts'
import type { AlertsSource } from '../alerts/alerts.ts'

/** Maximum number of events in memory. The file and its predecessor hold at least as many. */
export const JOURNAL_EVENTS_MAX = 2_000
/** Size at which the file replaces its predecessor. */
const FILE_BYTES_MAX = 512 << 10
const FLUSH_DELAY_MS = 2_000
const DRILL_CHECK_MS = 10_000
/** Joins within this time after the start are ignored: the node only learns of its peers then. */
const START_MS = 30_000

const COLUMNS = ['timestamp', 'kind', 'title'] as const
const KINDS: readonly string[] = [
  'failed',
  'joined',
  'left',
  'drill',
  'alert',
] satisfies ReadonlyArray<HistoryEventView['kind']>

export interface EventJournalDeps {
  readonly inspection: Pick<
    NodeInspection,
    'name' | 'clock' | 'log' | 'dataDir' | 'observe' | 'onClose' | 'load'
  >
  readonly alerts: Pick<AlertsSource, 'changes'>
  /** False if the node records no history. */
  readonly isRecorded: boolean
}

export class EventJournal {
  readonly #deps: EventJournalDeps
  readonly #path: string
  readonly #startedMs: number
  readonly #stop = new AbortController()
  /** Oldest first. */
  #events: HistoryEventView[] = []
  #pending: HistoryEventView[] = []
  #timer: Timer | null = null
  readonly #earlier: Promise<void>
  #writing: Promise<void>
  #hasFailed = false
  #isDrill = false
  #drillCheckMs = 0

  /** Starts recording at once. */
  constructor(deps: EventJournalDeps) {
    const { inspection, alerts } = deps
    const { clock, log, name, dataDir } = inspection
    this.#deps = deps
    this.#path = join(dataDir, HISTORY_FOLDER, 'events.csv')
    this.#startedMs = clock.nowMs()
    this.#earlier = deps.isRecorded ? this.#readEarlier() : Promise.resolve()
    this.#writing = this.#earlier
    this.#add(clock.wallMs(), 'joined', `${name} started`)
    const unobserve = inspection.observe({
      handleEvent: (event) => this.#handleEvent(event),
      handleReading: () => this.#checkDrill(),
    })
    this.#followAlerts(alerts).catch((error: unknown) =>
      log.warn({ err: error }, 'charts no longer get marks for alerts'),
    )
    inspection.onClose('event journal', async () => {
      unobserve()
      this.#stop.abort()
      this.#timer?.cancel()
      await this.#flush()
    })
  }

  /** Returns the events of a time range, oldest first. */
  async between(fromWallMs: number, toWallMs: number): Promise<readonly HistoryEventView[]> {
    await this.#earlier
    return this.#events.filter(({ atWallMs }) => atWallMs >= fromWallMs && atWallMs < toWallMs)
  }

  #handleEvent(event: EventView): void {
    if (event.type === 'server-failed') this.#add(event.atWallMs, 'failed', `${event.node} failed`)
    else if (event.type === 'server-returned' || event.type === 'server-promoted')
      this.#add(event.atWallMs, 'joined', event.reason)
    if (!('record' in event)) return
    const { type, name, atWallMs } = event
    const isStart = this.#deps.inspection.clock.nowMs() - this.#startedMs < START_MS
    if (type === 'member-failed') this.#add(atWallMs, 'failed', `${name} failed`)
    else if (type === 'member-left') this.#add(atWallMs, 'left', `${name} left`)
    else if (type === 'member-joined' && !isStart) this.#add(atWallMs, 'joined', `${name} joined`)
  }

  async #followAlerts(alerts: EventJournalDeps['alerts']): Promise<void> {
    for await (const { state, isDrill, summary, firedAtWallMs } of alerts.changes(
      this.#stop.signal,
    ))
      if (state === 'firing' && !isDrill)
        this.#add(firedAtWallMs ?? this.#deps.inspection.clock.wallMs(), 'alert', summary)
  }

  #checkDrill(): void {
    const { clock, load } = this.#deps.inspection
    const nowMs = clock.nowMs()
    if (nowMs < this.#drillCheckMs) return
    this.#drillCheckMs = nowMs + DRILL_CHECK_MS
    const isDrill = load().drill
    if (isDrill === this.#isDrill) return
    this.#isDrill = isDrill
    this.#add(clock.wallMs(), 'drill', isDrill ? 'Drill started' : 'Drill ended')
  }

  #add(atWallMs: number, kind: HistoryEventView['kind'], title: string): void {
    const event = { atWallMs: Math.round(atWallMs), kind, title }
    pushBounded(this.#events, event)
    if (!this.#deps.isRecorded) return
    pushBounded(this.#pending, event)
    this.#timer ??= this.#deps.inspection.clock.setTimer(FLUSH_DELAY_MS, () => {
      this.#timer = null
      background(this.#flush())
    })
  }

  /** Never rejects. Events that could not be written wait for the next ones. */
  #flush(): Promise<void> {
    this.#writing = this.#writing.then(async () => {
      const events = this.#pending
      if (events.length === 0) return
      this.#pending = []
      try {
        const { stringify } = await import('csv-stringify/sync')
        const lines = events.map(({ atWallMs, kind, title }) => [
          new Date(atWallMs).toISOString(),
          kind,
          title,
        ])
        const file = new CsvTable(this.#path, COLUMNS)
        const { bytes } = await file.append(stringify(lines))
        if (bytes > FILE_BYTES_MAX) await file.moveTo(`${this.#path}.1`)
        this.#hasFailed = false
      } catch (error) {
        this.#pending = [...events, ...this.#pending].slice(-JOURNAL_EVENTS_MAX)
        this.#warn(error, 'cannot write events for the charts; they stay in memory')
      }
    })
    return this.#writing
  }

  /** Puts the events of earlier runs before those of this one. Never rejects. */
  async #readEarlier(): Promise<void> {
    try {
      const earlier = [...(await readEvents(`${this.#path}.1`)), ...(await readEvents(this.#path))]
      this.#events = [...earlier, ...this.#events].slice(-JOURNAL_EVENTS_MAX)
    } catch (error) {
      this.#warn(error, 'cannot read the events of earlier runs for the charts')
    }
  }

  #warn(error: unknown, message: string): void {
    if (!this.#hasFailed) this.#deps.inspection.log.warn({ err: error }, message)
    this.#hasFailed = true
  }
}

function pushBounded(events: HistoryEventView[], event: HistoryEventView): void {
  events.push(event)
  if (events.length > JOURNAL_EVENTS_MAX) events.shift()
}

/** Skips lines that are not events, such as the header. */
async function readEvents(path: string): Promise<HistoryEventView[]> {
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    ignoreMissing(error)
    return ''
  })
  if (text === '') return []
  const { parse } = await import('csv-parse/sync')
  const rows: string[][] = parse(text, {
    relax_column_count: true,
    relax_quotes: true,
    skip_records_with_error: true,
  })
  return rows.flatMap(([timestamp = '', kind = '', title = '']) => {
    const atWallMs = Date.parse(timestamp)
    return Number.isNaN(atWallMs) || !KINDS.includes(kind)
      ? []
      : [{ atWallMs, kind: kind as HistoryEventView['kind'], title }]
  })
}
