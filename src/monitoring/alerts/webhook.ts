/**
 * Posts alerts to one receiver, in order and one request at a time, from a bounded queue. After
 * failures it makes growing pauses, or waits as long as `Retry-After` asks. A request that the
 * receiver refuses for good is logged with its reason and not repeated. Receivers recognise
 * repetitions by `id`.
 */
import { anySignal } from '../../base/any-signal.ts'
import type { AlertReceiver } from './receiver-option.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import { joined, type Notice, type PostedAlert, requestOf } from './formats.ts'

const waitingMax = 100
const requestTimeoutMs = 10_000
const pauseMsMin = 1_000
const pauseMsMax = 300_000
/** Alertmanager must get its alerts again before they expire, also after a short outage. */
const alertmanagerPauseMsMax = 30_000
/** Slack takes one message a second. */
const slackSpacingMs = 1_000
/** Alerts older than this are dropped. */
const staleAfterMs = 3_600_000
/** Maximum length of an error response that is read and logged. */
const reasonCharactersMax = 300

export interface WebhookDeps extends Pick<Notice, 'node' | 'cluster'> {
  readonly receiver: AlertReceiver
  readonly clock: Clock
  readonly log: Log
  readonly post?: typeof fetch | undefined
  /** Called when an alert leaves the queue. `isAnswered`: the receiver accepted or refused it. */
  readonly onSettled?: (alert: PostedAlert, isAnswered: boolean) => void
}

interface Delivery {
  readonly id: string
  alerts: readonly PostedAlert[]
  /** Time at which the latest alert was added. */
  sinceMs: number
  /** A request that was tried takes no more alerts, because retries reuse its id. */
  isTried: boolean
}

/** The receiver will not accept the same request later. */
class RefusedError extends Error {}

/** The receiver may accept the request later, but not before `retryAfterMs`. */
class BusyError extends Error {
  readonly retryAfterMs: number

  constructor(message: string, retryAfterMs: number) {
    super(message)
    this.retryAfterMs = retryAfterMs
  }
}

export class Webhook {
  readonly #deps: WebhookDeps
  /** Name of the receiver in logs, without the path and the credentials, which may be secret. */
  readonly #name: string
  readonly #waiting: Delivery[] = []
  readonly #stopped = new AbortController()
  #isPosting = false
  #failures = 0
  #lastRefusal = ''
  #timer: Timer | null = null
  #sent = 0
  /** `dropped`: refused, not delivered for an hour, or removed from a full queue. */
  readonly counters = { delivered: 0, failures: 0, dropped: 0 }

  constructor(deps: WebhookDeps) {
    this.#deps = deps
    const { format, url } = deps.receiver
    this.#name = `${format === 'json' ? 'the webhook' : format} at ${new URL(url).host}`
  }

  get waiting(): number {
    return this.#waiting.length
  }

  /** Number of requests that the queue still takes. */
  get room(): number {
    return waitingMax - this.#waiting.length
  }

  send(alerts: readonly PostedAlert[]): void {
    if (this.#stopped.signal.aborted) return
    for (const alert of alerts) this.#add(alert)
    const lost = this.#waiting.slice(0, -waitingMax)
    for (const delivery of lost) this.#dequeue(delivery, false)
    this.counters.dropped += lost.length
    if (lost.length > 0)
      this.#deps.log.warn(
        { receiver: this.#name, rules: [...new Set(lost.flatMap(rulesOf))] },
        `dropped the oldest alerts for ${this.#name}, because ${waitingMax} requests wait for it`,
      )
    this.#next()
  }

  /** Drops the queue and aborts the current request. */
  stop(): void {
    this.#stopped.abort()
    this.#timer?.cancel()
    this.counters.dropped += this.#waiting.length
    this.#waiting.length = 0
  }

  #add(alert: PostedAlert): void {
    const { receiver, cluster, clock, node } = this.#deps
    const last = this.#waiting.at(-1)
    const alerts = last?.isTried === false ? joined(receiver, cluster, last.alerts, alert) : null
    if (last !== undefined && alerts !== null) {
      last.alerts = alerts
      last.sinceMs = clock.nowMs()
      return
    }
    this.#waiting.push({
      id: `${node.peerId}-${clock.wallMs()}-${++this.#sent}`,
      alerts: [alert],
      sinceMs: clock.nowMs(),
      isTried: false,
    })
  }

  #next(): void {
    const [first] = this.#waiting
    if (
      first === undefined ||
      this.#isPosting ||
      this.#timer !== null ||
      this.#stopped.signal.aborted
    )
      return
    this.#isPosting = true
    first.isTried = true
    this.#post(first).then(
      () => this.#handleOutcome(first, null),
      (error: unknown) => this.#handleOutcome(first, error as Error),
    )
  }

  async #post({ id, alerts }: Delivery): Promise<void> {
    const { receiver, node, cluster, clock, post = fetch } = this.#deps
    const notice = { id, alerts, node, cluster, atWallMs: clock.wallMs() }
    const { url, headers, body } = requestOf(receiver, notice)
    const response = await post(url, {
      method: 'POST',
      headers,
      body,
      // Deliver alerts only to the configured address.
      redirect: 'error',
      signal: anySignal([this.#stopped.signal, AbortSignal.timeout(requestTimeoutMs)]),
    })
    if (response.ok) {
      await response.body?.cancel()
      return
    }
    const { status } = response
    const reason = await readStart(response)
    const message = `HTTP status ${status}${reason === '' ? '' : `: ${reason}`}`
    throw status >= 400 && status < 500 && status !== 408 && status !== 429
      ? new RefusedError(message)
      : new BusyError(message, retryAfterMsOf(response.headers, clock.wallMs()))
  }

  #handleOutcome(delivery: Delivery, error: Error | null): void {
    this.#isPosting = false
    if (this.#stopped.signal.aborted) return
    if (error === null) {
      this.counters.delivered++
      this.#failures = 0
      this.#lastRefusal = ''
      this.#dequeue(delivery, true)
      if (this.#deps.receiver.format === 'slack') this.#pause(slackSpacingMs)
    } else {
      this.counters.failures++
      if (error instanceof RefusedError) this.#giveUp(delivery, error)
      else this.#handleFailure(delivery, error)
    }
    this.#next()
  }

  /** A later alert may be accepted, so the queue goes on without a pause. */
  #giveUp(delivery: Delivery, { message }: RefusedError): void {
    this.#dequeue(delivery, true)
    this.counters.dropped++
    this.#failures = 0
    // Firing alerts are repeated to Alertmanager each minute, so log the same refusal only once.
    if (message === this.#lastRefusal && this.#deps.receiver.format === 'alertmanager') return
    this.#lastRefusal = message
    this.#deps.log.error(
      { receiver: this.#name, rules: rulesOf(delivery) },
      `${this.#name} refused an alert (${message}); check its URL and key`,
    )
  }

  #handleFailure(delivery: Delivery, error: Error): void {
    const { receiver, clock, log } = this.#deps
    this.#failures++
    const fields = { receiver: this.#name, rules: rulesOf(delivery) }
    const reason = reasonOf(error)
    if (clock.nowMs() - delivery.sinceMs >= staleAfterMs) {
      this.#dequeue(delivery, false)
      this.counters.dropped++
      log.warn(fields, `dropped an alert that ${this.#name} did not accept for an hour: ${reason}`)
    } else if (this.#failures === 1)
      log.warn(fields, `could not deliver an alert to ${this.#name}; retrying: ${reason}`)
    const backoffMs = Math.min(
      receiver.format === 'alertmanager' ? alertmanagerPauseMsMax : pauseMsMax,
      pauseMsMin * 2 ** (this.#failures - 1),
    )
    this.#pause(Math.max(backoffMs, error instanceof BusyError ? error.retryAfterMs : 0))
  }

  #pause(ms: number): void {
    this.#timer = this.#deps.clock.setTimer(ms, () => {
      this.#timer = null
      this.#next()
    })
  }

  /** Removes the delivery, unless a full queue already dropped it. */
  #dequeue(delivery: Delivery, isAnswered: boolean): void {
    if (this.#waiting[0] !== delivery) return
    this.#waiting.shift()
    for (const alert of delivery.alerts) this.#deps.onSettled?.(alert, isAnswered)
  }
}

/** Reads `Retry-After`, which has seconds or a date. Returns 0 without it, and at most an hour. */
function retryAfterMsOf(headers: Headers, wallMs: number): number {
  const text = headers.get('retry-after') ?? ''
  // Compare a date with the receiver's own clock, if it names that.
  const ms = /^\d+(\.\d+)?$/.test(text)
    ? Number(text) * 1_000
    : Date.parse(text) - (Date.parse(headers.get('date') ?? '') || wallMs)
  return ms > 0 ? Math.min(ms, staleAfterMs) : 0
}

function rulesOf({ alerts }: Delivery): string[] {
  return alerts.map(({ rule }) => rule)
}

/** `fetch` puts the reason into the cause. */
function reasonOf({ message, cause }: Error): string {
  return cause instanceof Error && cause.message !== '' ? cause.message : message
}

/** Reads the first characters of an answer, as one line of text. */
async function readStart(response: Response): Promise<string> {
  const decoder = new TextDecoder()
  let text = ''
  try {
    for await (const bytes of response.body ?? []) {
      text += decoder.decode(bytes as Uint8Array, { stream: true })
      if (text.length >= reasonCharactersMax) break
    }
  } catch {
    // The HTTP status alone serves as the reason.
  }
  return text
    .replaceAll(/[\p{Cc}\p{Cf}\s]+/gu, ' ')
    .trim()
    .slice(0, reasonCharactersMax)
}
