/**
 * Posts alerts to one receiver, in order and one request at a time, with growing pauses after
 * failures and a bounded queue. A request that the receiver refuses for good is logged with its
 * reason and not repeated. Receivers recognise repetitions by `id`.
 */
import type { AlertReceiver } from './receiver-option.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { AlertView } from './views.ts'
import { type Notice, requestOf, takesSeveral } from './formats.ts'

const waitingMax = 100
const requestTimeoutMs = 10_000
const pauseMsMin = 1_000
const pauseMsMax = 300_000
/** Alerts older than this are dropped. */
const staleAfterMs = 3_600_000
/** Maximum length of an error response that is read and logged. */
const reasonCharactersMax = 300

export interface WebhookDeps extends Pick<Notice, 'node' | 'cluster'> {
  readonly receiver: AlertReceiver
  readonly clock: Clock
  readonly log: Log
  readonly post?: typeof fetch
}

interface Delivery {
  readonly id: string
  readonly alerts: readonly AlertView[]
  readonly sinceMs: number
}

/** The receiver will not accept the same request later. */
class RefusedError extends Error {}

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

  send(alerts: readonly AlertView[]): void {
    if (takesSeveral(this.#deps.receiver)) this.#add(alerts)
    else for (const alert of alerts) this.#add([alert])
  }

  /** Drops the queue and aborts the current request. */
  stop(): void {
    this.#stopped.abort()
    this.#timer?.cancel()
    this.counters.dropped += this.#waiting.length
    this.#waiting.length = 0
  }

  #add(alerts: readonly AlertView[]): void {
    if (this.#stopped.signal.aborted || alerts.length === 0) return
    if (this.#waiting.length >= waitingMax) {
      this.#waiting.shift()
      this.counters.dropped++
    }
    const { clock, node } = this.#deps
    this.#waiting.push({
      id: `${node.peerId}-${clock.wallMs()}-${++this.#sent}`,
      alerts,
      sinceMs: clock.nowMs(),
    })
    this.#next()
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
      signal: AbortSignal.any([this.#stopped.signal, AbortSignal.timeout(requestTimeoutMs)]),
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
      : new Error(message)
  }

  #handleOutcome(delivery: Delivery, error: Error | null): void {
    this.#isPosting = false
    if (this.#stopped.signal.aborted) return
    if (error === null) {
      this.counters.delivered++
      this.#failures = 0
      this.#lastRefusal = ''
      this.#dequeue(delivery)
    } else {
      this.counters.failures++
      if (error instanceof RefusedError) this.#giveUp(delivery, error)
      else this.#handleFailure(delivery, error)
    }
    this.#next()
  }

  /** A later alert may be accepted, so the queue goes on without a pause. */
  #giveUp(delivery: Delivery, { message }: RefusedError): void {
    this.#dequeue(delivery)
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
    const { clock, log } = this.#deps
    this.#failures++
    const fields = { receiver: this.#name, rules: rulesOf(delivery) }
    const reason = reasonOf(error)
    if (clock.nowMs() - delivery.sinceMs >= staleAfterMs) {
      this.#dequeue(delivery)
      this.counters.dropped++
      log.warn(fields, `dropped an alert that ${this.#name} did not accept for an hour: ${reason}`)
    } else if (this.#failures === 1)
      log.warn(fields, `could not deliver an alert to ${this.#name}; retrying: ${reason}`)
    this.#timer = clock.setTimer(
      Math.min(pauseMsMax, pauseMsMin * 2 ** (this.#failures - 1)),
      () => {
        this.#timer = null
        this.#next()
      },
    )
  }

  /** Removes the delivery, unless a full queue already dropped it. */
  #dequeue(delivery: Delivery): void {
    if (this.#waiting[0] === delivery) this.#waiting.shift()
  }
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
