/**
 * Creates OpenTelemetry spans: sent to an OTLP endpoint if one is configured, otherwise through the
 * application's own SDK if it has registered one, otherwise none.
 */
import { waitAtMost } from '../../base/time/clock.ts'
import { AsyncLocalStorage } from 'node:async_hooks'
import {
  type Context,
  ROOT_CONTEXT,
  type Span,
  SpanKind as OtelKind,
  SpanStatusCode,
  trace,
  TraceFlags,
  type Tracer,
} from '@opentelemetry/api'
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { systemClock } from '../../base/time/system-clock.ts'
import { softwareVersion } from '../../base/version.ts'
import type { SpanAttributes, SpanKind, SpanStart, TraceSpan, Tracing } from '../../base/tracing.ts'
import { readTraceparent, writeTraceparent } from '../../query-protocol/wire/traceparent.ts'
import { withLoggedLosses } from './collector-log.ts'

const kinds: Readonly<Record<SpanKind, OtelKind>> = {
  server: OtelKind.SERVER,
  client: OtelKind.CLIENT,
  internal: OtelKind.INTERNAL,
}
const tracerName = 'reedbase-mesh'
/** Maximum time to deliver the last spans when a node stops. */
const shutdownMsMax = 2_000
const queuedSpansMax = 4_096

export interface OpenTracing {
  readonly tracing: Tracing
  /** Trace id of the span in which the caller runs; null outside a span. */
  traceId(): string | null
  /** Sends the remaining spans, within 2 s. */
  stop(): Promise<void>
}

export interface TracerSource {
  readonly tracer: Tracer
  stop(): Promise<void>
}

export async function openOtlp({
  endpoint,
  sampleRatio,
  node,
  log,
}: {
  readonly endpoint: string
  readonly sampleRatio: number
  readonly node: { readonly name: string; readonly cluster: string }
  readonly log: Log
}): Promise<TracerSource> {
  const [
    { BatchSpanProcessor, ParentBasedSampler, TraceIdRatioBasedSampler, TracerProvider },
    { OTLPTraceExporter },
    { resourceFromAttributes },
  ] = await Promise.all([
    import('@opentelemetry/sdk-trace'),
    import('@opentelemetry/exporter-trace-otlp-http'),
    import('@opentelemetry/resources'),
  ])
  const userAgent = `${tracerName}/${softwareVersion} (${node.name})`
  const exporter = new OTLPTraceExporter({ url: endpoint, userAgent })
  const provider = new TracerProvider({
    resource: resourceFromAttributes({
      'service.name': tracerName,
      'service.version': softwareVersion,
      'service.instance.id': node.name,
      'service.namespace': node.cluster,
    }),
    sampler: new ParentBasedSampler({ root: new TraceIdRatioBasedSampler(sampleRatio) }),
    spanProcessors: [
      new BatchSpanProcessor({
        exporter: withLoggedLosses(exporter, { endpoint, userAgent, clock: systemClock, log }),
        maxQueueSize: queuedSpansMax,
      }),
    ],
  })
  return {
    tracer: provider.getTracer(tracerName, softwareVersion),
    stop: async () => {
      // An unreachable collector must not delay the node; its spans are lost either way.
      await waitAtMost(systemClock, shutdownMsMax, Promise.allSettled([provider.shutdown()]))
    },
  }
}

/** Uses the SDK that the application registered, and which it must shut down itself. */
export function programTracer(): TracerSource {
  return { tracer: trace.getTracer(tracerName, softwareVersion), stop: () => Promise.resolve() }
}

export function createTracing({ tracer, stop }: TracerSource): OpenTracing {
  const active = new AsyncLocalStorage<OtelSpan>()
  return {
    tracing: {
      start: (name, start) => new OtelSpan({ tracer, active }, name, start, parentOf(start.parent)),
    },
    traceId: () => active.getStore()?.traceId ?? null,
    stop,
  }
}

function parentOf(traceparent: string): Context {
  const parent = readTraceparent(traceparent)
  if (parent === null) return ROOT_CONTEXT
  const { traceId, spanId, flags } = parent
  return trace.setSpanContext(ROOT_CONTEXT, {
    traceId,
    spanId,
    traceFlags: flags & TraceFlags.SAMPLED,
    isRemote: true,
  })
}

class OtelSpan implements TraceSpan {
  readonly #deps: { readonly tracer: Tracer; readonly active: AsyncLocalStorage<OtelSpan> }
  readonly #span: Span
  #isEnded = false

  constructor(
    deps: { readonly tracer: Tracer; readonly active: AsyncLocalStorage<OtelSpan> },
    name: string,
    { kind, attributes, sinceMs }: SpanStart,
    parent: Context,
  ) {
    this.#deps = deps
    this.#span = deps.tracer.startSpan(
      name,
      {
        kind: kinds[kind],
        ...(attributes === undefined ? {} : { attributes }),
        ...(sinceMs === undefined ? {} : { startTime: Date.now() - sinceMs }),
      },
      parent,
    )
  }

  get traceId(): string {
    return this.#span.spanContext().traceId
  }

  get traceparent(): string {
    const { traceId, spanId, traceFlags } = this.#span.spanContext()
    return writeTraceparent({ traceId, spanId, flags: traceFlags })
  }

  set(attributes: SpanAttributes): void {
    this.#span.setAttributes(attributes)
  }

  child(name: string, start: SpanStart): TraceSpan {
    return new OtelSpan(this.#deps, name, start, trace.setSpan(ROOT_CONTEXT, this.#span))
  }

  end(error?: unknown): void {
    if (this.#isEnded) return
    this.#isEnded = true
    if (error !== undefined) {
      const code = error instanceof MeshError ? error.code : 'ERR_INTERNAL'
      this.#span.setAttributes({ 'error.type': code, 'db.response.status_code': code })
      this.#span.setStatus({
        code: SpanStatusCode.ERROR,
        message: errorMessage(error).slice(0, 500),
      })
    }
    this.#span.end()
  }

  run<T>(work: () => T): T {
    return this.#deps.active.run(this, work)
  }
}
