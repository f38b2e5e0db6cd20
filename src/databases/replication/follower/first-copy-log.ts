/** Logs the progress of a copy that is not served yet: often at first, then twice a minute. */
import prettyBytes from 'pretty-bytes'
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { type FetchProgress, progressText, rateOf } from '../progress-text.ts'

const INTERVAL_MS_MIN = 2_000
const INTERVAL_MS_MAX = 30_000

type Bytes = Omit<FetchProgress, 'bytesPerSecond'>

export class FirstCopyLog {
  readonly #deps: { readonly database: string; readonly clock: Clock; readonly log: Log }
  #startedMs: number | null = null
  #last = { atMs: 0, doneBytes: 0 }

  constructor(deps: { readonly database: string; readonly clock: Clock; readonly log: Log }) {
    this.#deps = deps
  }

  handleBytes(source: string, { doneBytes, totalBytes }: Bytes): void {
    const { database, clock, log } = this.#deps
    const atMs = clock.nowMs()
    const elapsedMs = atMs - this.#last.atMs
    const intervalMs = Math.max(INTERVAL_MS_MIN, (atMs - (this.#startedMs ?? atMs)) / 5)
    if (this.#startedMs !== null && elapsedMs < Math.min(INTERVAL_MS_MAX, intervalMs)) return
    const bytesPerSecond = rateOf(doneBytes - this.#last.doneBytes, elapsedMs)
    const text =
      this.#startedMs === null
        ? `${prettyBytes(totalBytes)}. Its queries go to other nodes meanwhile.`
        : progressText({ doneBytes, totalBytes, bytesPerSecond })
    log.info({ database, doneBytes, totalBytes }, `Fetching ${database} from ${source}: ${text}`)
    this.#startedMs ??= atMs
    this.#last = { atMs, doneBytes }
  }
}
