/** Trace spans of a query. Without tracing there is no `Tracing` object, so it costs nothing. */

export type SpanKind = 'server' | 'client' | 'internal'
export type SpanAttributes = Readonly<Record<string, string | number | boolean>>

export interface SpanStart {
  readonly kind: SpanKind
  readonly attributes?: SpanAttributes
  /** Milliseconds since the span began. */
  readonly sinceMs?: number
}

export interface TraceSpan {
  /** 32 hexadecimal digits. */
  readonly traceId: string
  /** W3C Trace Context, to continue the trace in another process. */
  readonly traceparent: string
  set(attributes: SpanAttributes): void
  child(name: string, start: SpanStart): TraceSpan
  /** Call it once, with the error if the work failed. */
  end(error?: unknown): void
  /** Runs work whose log lines carry the trace id. */
  run<T>(work: () => T): T
}

export interface Tracing {
  /** `parent`: a traceparent. An empty or invalid one starts a new trace. */
  start(name: string, start: SpanStart & { readonly parent: string }): TraceSpan
}
