/** Reads the parameters and the Accept header of requests. */
import type * as z from 'zod'
import { MeshError } from '../../../base/errors.ts'

/** Length limit for the error that lists a request's problems; there can be thousands. */
const problemCharactersMax = 1_000
const rangesMax = 32

/**
 * Returns `given` as the schema reads it. `describe` names a field in the error.
 * @throws MeshError ERR_REQUEST_INVALID
 */
export function readInput<T>(
  schema: z.ZodType<T>,
  given: unknown,
  describe: (field: string) => string,
): T {
  const outcome = schema.safeParse(given)
  if (outcome.success) return outcome.data
  const problems = outcome.error.issues.map(
    ({ path, message }) => `${describe(path.join('.'))}: ${message}`,
  )
  throw new MeshError('ERR_REQUEST_INVALID', problems.join('; ').slice(0, problemCharactersMax))
}

/** Reads the query parameters of a URL. @throws MeshError ERR_REQUEST_INVALID */
export function readParameters<T>(schema: z.ZodType<T>, query: unknown): T {
  return readInput(schema, query, (name) => (name === '' ? 'the parameters' : `parameter ${name}`))
}

/**
 * Chooses a response type by the Accept header (RFC 9110 §12.5.1). The first offered type wins a
 * tie.
 * @throws MeshError ERR_NOT_ACCEPTABLE
 */
export function preferredType<T extends string>(
  accept: string | undefined,
  offered: readonly T[],
): T {
  if (accept === undefined || accept.trim() === '') return offered[0] as T
  const weights = new Map<string, number>()
  for (const text of accept.split(',').slice(0, rangesMax)) {
    const [range = '', ...parameters] = text.split(';').map((part) => part.trim().toLowerCase())
    const weight = Number(parameters.find((name) => name.startsWith('q='))?.slice(2) ?? 1)
    if (!weights.has(range)) weights.set(range, Number.isNaN(weight) ? 0 : weight)
  }
  // The most specific range decides.
  const weightOf = (type: string): number =>
    weights.get(type) ?? weights.get(`${type.split('/')[0]}/*`) ?? weights.get('*/*') ?? 0
  const best = offered.reduce((one, other) => (weightOf(other) > weightOf(one) ? other : one))
  if (weightOf(best) > 0) return best
  throw new MeshError(
    'ERR_NOT_ACCEPTABLE',
    `the response has none of the accepted types: ${accept.slice(0, 200)}`,
    { nextStep: `Accept one of ${offered.join(', ')}.` },
  )
}
