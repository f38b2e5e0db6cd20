/**
 * Logs the spans that a collector does not take. OpenTelemetry's SDK reports them only to its
 * diagnostic logger, which is global and belongs to the application.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientRequest, IncomingMessage } from 'node:http'
import type { SpanExporter } from '@opentelemetry/sdk-trace'
import { isMapping, parseJson } from '../../base/json-fields.ts'
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'

/** Minimum time between two warnings. */
const warnEveryMs = 60_000
const answerCharactersMax = 4_096
const reasonCharactersMax = 300
const responses = 'http.client.response.finish'

export interface CollectorLogDeps {
  readonly endpoint: string
  /** Start of the exporter's User-Agent header, which tells its requests from all others. */
  readonly userAgent: string
  readonly clock: Clock
  readonly log: Log
}

interface Answer {
  readonly status: number
  text: string
}

/** The exporter must send one batch at a time, as it does for a BatchSpanProcessor. */
export function withLoggedLosses(
  exporter: SpanExporter,
  { endpoint, userAgent, clock, log }: CollectorLogDeps,
): SpanExporter {
  // The path and the credentials may be secret.
  const collector = new URL(endpoint).host
  let answer: Answer | null = null
  let lostSpans = 0
  let warnedAtMs = -Infinity
  let isFailing = false

  // The exporter's result lacks the status of a retried request, and the body of a partial success.
  const readAnswer = (message: unknown): void => {
    const { request, response } = message as { request: ClientRequest; response: IncomingMessage }
    if (!String(request.getHeader('user-agent')).startsWith(`${userAgent} `)) return
    const read: Answer = { status: response.statusCode ?? 0, text: '' }
    answer = read
    response.on('data', (bytes: Buffer) => {
      if (read.text.length < answerCharactersMax) read.text += bytes.toString()
    })
  }
  subscribe(responses, readAnswer)

  const report = (loss: Loss | null): void => {
    if (loss === null) {
      if (isFailing) log.info({ collector }, `the collector at ${collector} accepts spans again`)
      isFailing = false
      return
    }
    lostSpans += loss.spans
    if (clock.nowMs() - warnedAtMs < warnEveryMs) return
    const reason = loss.reason
      .replaceAll(/[\p{Cc}\p{Cf}\s]+/gu, ' ')
      .trim()
      .slice(0, reasonCharactersMax)
    log.warn(
      { collector, lostSpans },
      `lost ${lostSpans} ${lostSpans === 1 ? 'span' : 'spans'} that the collector at ${collector} did not accept (${reason}); check the collector, and the path and key of traces.endpoint`,
    )
    warnedAtMs = clock.nowMs()
    lostSpans = 0
    isFailing = true
  }

  return {
    export: (spans, done) => {
      answer = null
      exporter.export(spans, (result) => {
        report(
          result.error === undefined
            ? partialLoss(answer)
            : { spans: spans.length, reason: reasonOf(answer, result.error) },
        )
        done(result)
      })
    },
    shutdown: async () => {
      try {
        await exporter.shutdown()
      } finally {
        unsubscribe(responses, readAnswer)
      }
    },
  }
}

interface Loss {
  readonly spans: number
  readonly reason: string
}

function reasonOf(answer: Answer | null, error: NodeJS.ErrnoException): string {
  if (answer === null) return error.message || (error.code ?? error.name)
  return `HTTP status ${answer.status}${answer.text === '' ? '' : `: ${answer.text}`}`
}

/** A collector that rejects some spans answers with status 200 and `partialSuccess`. */
function partialLoss(answer: Answer | null): Loss | null {
  const body = parseJson(answer?.text ?? '')
  if (!isMapping(body) || !isMapping(body['partialSuccess'])) return null
  const { rejectedSpans, errorMessage } = body['partialSuccess']
  const spans = Number(rejectedSpans)
  return spans > 0
    ? { spans, reason: typeof errorMessage === 'string' ? errorMessage : 'no reason given' }
    : null
}
