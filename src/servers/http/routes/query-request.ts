/** Reads the bodies of POST /api/v1/query and /api/v1/explain. */
import { randomUUID } from 'node:crypto'
import * as z from 'zod'
import { toRequest } from '../../../client/request.ts'
import type { QueryOptions } from '../../../client/types.ts'
import {
  type PlainValue,
  typed,
  type QueryValue,
} from '../../../query-protocol/core/query-value.ts'
import { CONSISTENCIES } from '../../../base/core/consistency.ts'
import { MeshError } from '../../../base/errors.ts'
import type { HttpOptions } from '../options.ts'
import type { QueryRequest } from '../../../query-protocol/wire/types.ts'
import { type DecimalForm, decimalForms } from '../../../query-protocol/results/types.ts'
import { readInput } from './request-input.ts'

/** Limit for `firstRows`. Clients that want more rows stream the whole result. */
const FIRST_ROWS_MAX = 10_000
const timeoutMsDefault = 30_000
/** Limit for the nesting of arrays and objects in a parameter. */
const depthMax = 64
/**
 * Key of an object that stands for a number which JavaScript cannot hold. Random, so that no
 * request contains it by chance.
 */
const exactKey = `exact ${randomUUID()}`
/**
 * Matches strings, to skip them, and numbers that may lose digits: those with a fraction, an
 * exponent or at least 16 digits.
 */
const exactTokens = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.[\d.eE+-]*|[eE][\d+-]*|(?<=\d{16}))/g

const routeHints = z.strictObject({
  localOnly: z.boolean().optional(),
  preferRemote: z.boolean().optional(),
  zone: z.string().optional(),
  label: z.union([z.string(), z.array(z.string())]).optional(),
  maxStalenessMs: z.number().nonnegative().optional(),
  consistency: z.enum(CONSISTENCIES).optional(),
  strategy: z.string().optional(),
  withinMs: z.number().nonnegative().optional(),
  cheapest: z.boolean().optional(),
})
const explainFields = {
  database: z.string().min(1),
  sql: z.string().min(1),
  parameters: z.array(z.unknown()).optional(),
  priority: z.enum(['critical', 'high', 'normal', 'low']).optional(),
  route: z.union([z.string(), routeHints]).optional(),
  session: z.string().optional(),
}
const querySchema = z.strictObject({
  ...explainFields,
  after: z.string().optional(),
  timeoutMs: z.number().int().min(1).optional(),
  explain: z.boolean().optional(),
  strict: z.boolean().optional(),
  decimals: z.enum(decimalForms).optional(),
  escapeFormulas: z.boolean().optional(),
  firstRows: z.number().int().min(1).max(FIRST_ROWS_MAX).optional(),
})
const explainSchema = z.strictObject(explainFields)

/** @throws MeshError ERR_REQUEST_INVALID, ERR_OPTION_INVALID */
export function readQuery(
  body: unknown,
  { timeoutMsMax }: Pick<HttpOptions, 'timeoutMsMax'>,
): QueryRequest {
  const fields = readBody(querySchema, body)
  const { timeoutMs = Math.min(timeoutMsDefault, timeoutMsMax) } = fields
  if (timeoutMs > timeoutMsMax)
    throw new MeshError(
      'ERR_REQUEST_INVALID',
      `timeoutMs is ${timeoutMs}; this node allows at most ${timeoutMsMax} over HTTP`,
      { nextStep: 'Send a smaller timeoutMs, or raise http.timeoutMax.' },
    )
  return { ...createRequest(fields), timeoutMs }
}

/** Returns the requested form of DECIMAL values. `readQuery` must have accepted the body. */
export function readDecimals(body: unknown): DecimalForm {
  return (body as { readonly decimals?: DecimalForm }).decimals ?? 'text'
}

/** Returns whether CSV must be safe for spreadsheets. `readQuery` must have accepted the body. */
export function escapesFormulas(body: unknown): boolean {
  return (body as { readonly escapeFormulas?: boolean }).escapeFormulas === true
}

/**
 * Returns how many rows the client wants, or null for all. `readQuery` must have accepted the body.
 * @throws MeshError ERR_REQUEST_INVALID
 */
export function readFirstRows(body: unknown, mediaType: string): number | null {
  const { firstRows = null } = body as { readonly firstRows?: number }
  if (firstRows !== null && mediaType === 'application/vnd.apache.arrow.stream')
    throw new MeshError('ERR_REQUEST_INVALID', 'firstRows does not work with Arrow', {
      nextStep:
        'Accept application/json, application/x-ndjson or text/csv, or leave firstRows out.',
    })
  return firstRows
}

/** @throws MeshError ERR_REQUEST_INVALID, ERR_OPTION_INVALID */
export function readExplain(body: unknown): QueryRequest {
  return createRequest(readBody(explainSchema, body))
}

function readBody<T>(schema: z.ZodType<T>, body: unknown): T {
  return readInput(schema, body, (field) => (field === '' ? 'the body' : field))
}

function createRequest({
  sql,
  parameters = [],
  ...options
}: z.infer<typeof querySchema>): QueryRequest {
  return toRequest(sql, {
    // JSON has no undefined fields, though the schema's type allows them.
    ...(options as QueryOptions),
    parameters: parameters.map((given, index) => readParameter(given, index)),
  })
}

/**
 * Parses JSON and keeps every digit: integers beyond 2^53 become bigints in parameters. A reviver
 * would do the same, but blocks the node for a second on a megabyte of numbers.
 * @throws MeshError ERR_REQUEST_INVALID
 */
export function parseBody(text: string): unknown {
  try {
    const value = JSON.parse(text) as unknown
    return /\d[.eE]|\d{16}/.test(text)
      ? JSON.parse(
          text.replace(exactTokens, (token) =>
            token.startsWith('"') || isExact(token) ? token : `{"${exactKey}":"${token}"}`,
          ),
        )
      : value
  } catch (error) {
    throw new MeshError(
      'ERR_REQUEST_INVALID',
      `the body is not valid JSON: ${(error as Error).message}`,
      { cause: error },
    )
  }
}

/** Whether a JavaScript number holds every digit of the token. */
function isExact(token: string): boolean {
  const value = Number(token)
  return Number.isSafeInteger(value) || String(value) === token
}

/** Returns the text of a number that `parseBody` preserved, or null for any other value. */
function exactNumber(value: unknown): string | null {
  return typeof value === 'object' && value !== null && Object.hasOwn(value, exactKey)
    ? ((value as Readonly<Record<string, string>>)[exactKey] ?? null)
    : null
}

function checkDepth(depth: number): void {
  if (depth > depthMax)
    throw new MeshError('ERR_REQUEST_INVALID', `a parameter has more than ${depthMax} levels`)
}

/**
 * Reads a JSON value, or one with its SQL type: `{ "type": "DATE", "value": "2024-05-06" }`.
 * @throws MeshError ERR_REQUEST_INVALID
 */
function readParameter(given: unknown, index: number, depth = 0): QueryValue {
  checkDepth(depth)
  const exact = exactNumber(given)
  if (exact !== null) return /^-?\d+$/.test(exact) ? BigInt(exact) : Number(exact)
  if (Array.isArray(given)) return given.map((item) => readParameter(item, index, depth + 1))
  if (typeof given !== 'object' || given === null) return given as null | boolean | number | string
  const { type, value, ...others } = given as Readonly<Record<string, unknown>>
  if (typeof type !== 'string' || value === undefined || Object.keys(others).length > 0)
    throw new MeshError(
      'ERR_REQUEST_INVALID',
      `parameters.${index}: an object needs exactly a type and a value, for example {"type": "DATE", "value": "2024-05-06"}`,
    )
  return typed(type, plainValue(value))
}

/** Passes long numbers on as text, which engines accept for values with a type. */
function plainValue(value: unknown, depth = 0): PlainValue {
  checkDepth(depth)
  const exact = exactNumber(value)
  if (exact !== null) return exact
  if (Array.isArray(value)) return value.map((item) => plainValue(item, depth + 1))
  if (typeof value !== 'object' || value === null) return value as PlainValue
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name, plainValue(inner, depth + 1)]),
  )
}
