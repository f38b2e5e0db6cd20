/** Formats of query results. Writers produce a chunk only when the client can take it. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type ClientQueryResult, uniqueNames } from '../../../client/query-result.ts'
import {
  csvLine,
  escapeFormula,
  toJson,
  toText,
} from '../../../query-protocol/results/value-text.ts'
import { FirstRows } from './bounded-result.ts'
import { problemOf } from './problem.ts'

/** `elapsedMs` returns the time since the request arrived. */
type ResultWriter = (
  result: ClientQueryResult,
  elapsedMs: () => number,
  options: { readonly escapeFormulas: boolean },
) => AsyncIterable<string | Uint8Array>

interface ResultFormat {
  readonly contentType: string
  /** Throws if the query fails midway and the format cannot say so; the connection then breaks. */
  readonly write: ResultWriter
}

const ndjson: ResultFormat = {
  contentType: 'application/x-ndjson; charset=utf-8',
  write: writeNdjson,
}

/** Formats by their media type in the Accept header; the first is the default. */
export const RESULT_FORMATS = {
  'application/json': { contentType: 'application/json; charset=utf-8', write: writeJson },
  'application/x-ndjson': ndjson,
  'application/jsonl': ndjson,
  'text/csv': { contentType: 'text/csv; charset=utf-8; header=present', write: writeCsv },
  'application/vnd.apache.arrow.stream': {
    contentType: 'application/vnd.apache.arrow.stream',
    write: (result) => result.arrowStream(),
  },
} as const satisfies Readonly<Record<string, ResultFormat>>

const chunkCharacters = 64 << 10

async function* writeJson(
  result: ClientQueryResult,
  elapsedMs: () => number,
): AsyncGenerator<string, void, void> {
  const columns = result.columns.map((_, column) => column)
  const warnings =
    result.warnings.length === 0 ? '' : `,"warnings":${JSON.stringify(result.warnings)}`
  let text = `{"columns":${JSON.stringify(result.columns)},"route":${JSON.stringify(result.route)}${warnings},"rows":[`
  let separator = '\n'
  try {
    for await (const batch of result) {
      for (let row = 0; row < batch.rowCount; row++) {
        text += `${separator}[${columns.map((column) => toJson(batch.value(row, column))).join(',')}]`
        separator = ',\n'
        if (text.length >= chunkCharacters) {
          yield text
          text = ''
        }
      }
    }
  } catch (error) {
    yield `${text}],"stats":null,"error":${JSON.stringify(problemOf(error))}}\n`
    return
  }
  yield `${text}],"stats":${JSON.stringify(statsOf(result, elapsedMs))}}\n`
}

/** Sends each batch at once, so that clients can follow a slow query. */
async function* writeNdjson(
  result: ClientQueryResult,
  elapsedMs: () => number,
): AsyncGenerator<string, void, void> {
  const names = uniqueNames(result.columns).map((name) => JSON.stringify(name))
  let text = ''
  try {
    for await (const batch of result) {
      for (let row = 0; row < batch.rowCount; row++) {
        text += `{${names.map((name, column) => `${name}:${toJson(batch.value(row, column))}`).join(',')}}\n`
        if (text.length >= chunkCharacters) {
          yield text
          text = ''
        }
      }
      if (text !== '') yield text
      text = ''
    }
  } catch (error) {
    yield `${text}${JSON.stringify({ $error: problemOf(error) })}\n`
    return
  }
  const { route, warnings } = result
  const end = { stats: statsOf(result, elapsedMs), route }
  yield `${JSON.stringify({ $end: warnings.length === 0 ? end : { ...end, warnings } })}\n`
}

async function* writeCsv(
  result: ClientQueryResult,
  _elapsedMs: () => number,
  { escapeFormulas }: { readonly escapeFormulas: boolean },
): AsyncGenerator<string, void, void> {
  const safe = escapeFormulas ? escapeFormula : (field: string): string => field
  let text = csvLine(uniqueNames(result.columns).map(safe))
  for await (const batch of result) {
    for (let row = 0; row < batch.rowCount; row++) {
      text += csvLine(
        result.columns.map((_, column) => {
          const value = batch.value(row, column)
          return value === null ? null : safe(toText(value))
        }),
      )
      if (text.length >= chunkCharacters) {
        yield text
        text = ''
      }
    }
    if (text !== '') yield text
    text = ''
  }
  if (text !== '') yield text
}

/** Returns how many rows the client got; null for an incomplete result. */
export function rowsOf(result: ClientQueryResult): number | null {
  return result instanceof FirstRows && result.hasMore
    ? result.rowsRead
    : (result.trailer()?.rows ?? null)
}

/** Returns the statistics that end a response; null for an incomplete result. */
function statsOf(result: ClientQueryResult, elapsedMs: () => number): object | null {
  const trailer = result.trailer()
  // The query was cancelled, so its engine time is unknown.
  if (result instanceof FirstRows && result.hasMore)
    return { rows: result.rowsRead, engineMs: null, totalMs: elapsedMs(), hasMore: true }
  if (trailer === null) return null
  const { rows, engineMs, position } = trailer
  return { rows, engineMs, totalMs: elapsedMs(), ...(position === undefined ? {} : { position }) }
}

/** Largest write to a client: progress shows only when the client has read a whole write. */
export const PIECE_BYTES = 64 << 10
/** Time that one response may occupy the event loop before it yields to other work. */
export const SLICE_MS = 10

/** Splits a response, so that neither many nor large rows block the node's other work. */
export async function* inSlices(
  source: AsyncIterable<string | Uint8Array>,
  nowMs: () => number,
): AsyncGenerator<Uint8Array, void, void> {
  let sinceMs = nowMs()
  for await (const part of source) {
    const bytes = typeof part === 'string' ? Buffer.from(part) : part
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      if (nowMs() - sinceMs >= SLICE_MS) {
        await nextTurn()
        sinceMs = nowMs()
      }
      yield bytes.subarray(at, at + PIECE_BYTES)
    }
  }
}
