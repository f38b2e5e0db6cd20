/**
 * Feeds `rdb monitor` with the events and log lines of a running node. It taps the log in front of
 * the logger, so a monitor may ask for levels that the node itself does not log. Without a monitor,
 * a line costs one comparison.
 *
 * Each monitor has a bounded queue. A slow one loses the newest lines and reads how many in their
 * place; it never holds the node back.
 */
import { errorMessage } from '../../base/errors.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { EventView, LogLineLevel, MonitorLine } from './views.ts'
import { ReaderQueue } from './event-stream.ts'

export const MONITOR_LINES_MAX = 1_024
/** Larger fields, as JSON, are left out of a line. */
export const MONITOR_FIELDS_BYTES_MAX = 8 << 10
const messageCharactersMax = 2_000

const severities: Readonly<Record<LogLineLevel, number>> = { debug: 0, info: 1, warn: 2, error: 3 }
const levels = Object.keys(severities) as readonly LogLineLevel[]

class Monitor extends ReaderQueue<MonitorLine> {
  readonly severity: number
  readonly gone = Promise.withResolvers<void>()
  #lost = 0

  constructor(severity: number) {
    super()
    this.severity = severity
  }

  handleLine(line: MonitorLine): void {
    // Leave room for the count of lost lines.
    const room = MONITOR_LINES_MAX - this.items.length - (this.#lost > 0 ? 1 : 0)
    if (room > 0) {
      this.reportLoss()
      this.push(line)
    } else this.#lost++
  }

  /** Returns false when nothing was lost. */
  reportLoss(): boolean {
    const count = this.#lost
    this.#lost = 0
    if (count > 0) this.push({ kind: 'lost', count })
    return count > 0
  }
}

export class LogStream {
  readonly #clock: Clock
  readonly #monitors = new Set<Monitor>()
  /** The lowest severity that any monitor wants. */
  #severityMin = Infinity
  #isEnded = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns a log that writes to `log` and to every monitor. */
  tap(log: Log, bound: object = {}): Log {
    const method =
      (level: LogLineLevel) =>
      (fields: object, message: string): void => {
        log[level](fields, message)
        if (severities[level] >= this.#severityMin)
          this.#handleLine(level, { ...bound, ...fields }, message)
      }
    return {
      ...(Object.fromEntries(levels.map((level) => [level, method(level)])) as Pick<
        Log,
        LogLineLevel
      >),
      child: (fields) => this.tap(log.child(fields), { ...bound, ...fields }),
    }
  }

  handleEvent(event: EventView): void {
    for (const monitor of this.#monitors) monitor.handleLine({ kind: 'event', event })
  }

  /** Yields new events, and new log lines of at least this level. Leaving the loop unsubscribes. */
  subscribe(level: LogLineLevel, signal?: AbortSignal): AsyncIterableIterator<MonitorLine> {
    const monitor = new Monitor(severities[level])
    this.#monitors.add(monitor)
    this.#updateSeverity()
    return this.#read(monitor, signal)
  }

  /** Reports the shutdown to every monitor. Waits until they have read it, or for `timeoutMs`. */
  async end(reason: string, timeoutMs: number): Promise<void> {
    this.#isEnded = true
    const gone = Promise.all([...this.#monitors].map((monitor) => monitor.gone.promise))
    for (const monitor of this.#monitors) {
      // The last line is exempt from the bound.
      monitor.reportLoss()
      monitor.push({ kind: 'end', reason })
    }
    await waitAtMost(this.#clock, timeoutMs, gone)
  }

  #handleLine(level: LogLineLevel, fields: object, message: string): void {
    // Skip the log lines of events: `handleEvent` has sent the events themselves.
    if ('event' in fields) return
    const line: MonitorLine = {
      kind: 'log',
      atWallMs: Math.round(this.#clock.wallMs()),
      level,
      fields: plainFields(fields),
      message:
        message.length <= messageCharactersMax
          ? message
          : `${message.slice(0, messageCharactersMax)}…`,
    }
    for (const monitor of this.#monitors)
      if (severities[level] >= monitor.severity) monitor.handleLine(line)
  }

  async *#read(
    monitor: Monitor,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<MonitorLine, void, void> {
    try {
      yield* monitor.read(signal, () => !monitor.reportLoss() && this.#isEnded)
    } finally {
      this.#monitors.delete(monitor)
      this.#updateSeverity()
      monitor.gone.resolve()
    }
  }

  #updateSeverity(): void {
    this.#severityMin = Math.min(Infinity, ...[...this.#monitors].map(({ severity }) => severity))
  }
}

/** Converts fields to plain JSON values; errors keep their code and message. */
function plainFields(fields: object): Readonly<Record<string, unknown>> {
  let json: string
  try {
    json = JSON.stringify(fields, (_key, value: unknown) => {
      if (value instanceof Error)
        return { ...('code' in value ? { code: value.code } : {}), message: value.message }
      return typeof value === 'bigint' ? String(value) : value
    })
  } catch (error) {
    return { fieldsUnprintable: errorMessage(error) }
  }
  const bytes = Buffer.byteLength(json)
  return bytes <= MONITOR_FIELDS_BYTES_MAX
    ? (JSON.parse(json) as Record<string, unknown>)
    : { fieldsOmittedBytes: bytes }
}
