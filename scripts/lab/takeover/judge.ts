/** Judges the history of the clients against itself, and against the data at the end. */
import {
  checkLinearizability,
  describeRefusal,
  type Operation,
} from '../../../test/support/linearizability.ts'
import {
  REGISTER,
  type RegisterInput,
  type RegisterOutput,
} from '../../../test/support/recorded-histories.ts'
import { BULK_ROWS, type Call, type Kind } from './clients.ts'

/** Gives the rows that each write has left. A table that DDL has made counts as one row. */
export const KEPT_SQL = `
  SELECT id, count(*)::INTEGER AS n FROM ledger GROUP BY id UNION ALL
  SELECT table_name[6:]::INTEGER, 1 FROM duckdb_tables() WHERE table_name LIKE 'made%' ORDER BY 1`

export type Kept = ReadonlyMap<number, number>

const ROWS: Partial<Record<Kind, number>> = { insert: 1, transaction: 1, ddl: 1, bulk: BULK_ROWS }
const MODEL = { ...REGISTER, initial: 0 }

/** The acknowledged writes that have left nothing. */
export function lostWrites(calls: readonly Call[], kept: Kept): Call[] {
  return calls.filter(
    ({ id, kind, outcome }) => kind in ROWS && outcome === 'done' && !kept.has(id),
  )
}

/** The reads whose value an acknowledged write had replaced before they were called. */
export function staleReads(calls: readonly Call[]): Call[] {
  const done = calls.filter(({ outcome }) => outcome === 'done')
  const writes = done.filter(
    ({ input, output }) => input?.kind === 'write' || (input?.kind === 'swap' && output === true),
  )
  const writtenAt = new Map<unknown, number>(writes.map(({ id, returnedAt }) => [id, returnedAt]))
  writtenAt.set(MODEL.initial, -Infinity)
  return done.filter(({ input, output, key, calledAt }) => {
    // A write with an unknown outcome may take effect at any later time.
    const sinceMs = writtenAt.get(output) ?? Infinity
    const replaces = (write: Call): boolean =>
      write.key === key && write.calledAt > sinceMs && write.returnedAt < calledAt
    return input?.kind === 'read' && writes.some(replaces)
  })
}

/** Names the writes that are there in part or twice, or although they were refused. */
export function strayWrites(calls: readonly Call[], kept: Kept): string[] {
  return calls.flatMap((call) => {
    const rows = kept.get(call.id)
    const isRight = rows === undefined || (call.outcome !== 'refused' && rows === ROWS[call.kind])
    return isRight ? [] : [`${describeCall(call)} has left ${rows} rows`]
  })
}

/** Describes each register whose calls no order explains. */
export function unorderedRegisters(calls: readonly Call[]): string[] {
  const counted = calls.filter(
    ({ input, outcome }) => input !== null && (outcome === 'done' || outcome === 'unknown'),
  )
  return [...Map.groupBy(counted, ({ key }) => key)].flatMap(([key, own]) => {
    const refusal = refusalOf(own)
    return refusal === null ? [] : [`register ${key} is ${refusal}`]
  })
}

export function describeCall({ kind, id, host, outcome, calledAt, error }: Call): string {
  const told = error === null ? outcome : `${outcome}: ${error}`
  return `${kind} ${id} at host${host}, called at ${Math.round(calledAt)} ms (${told})`
}

/**
 * Each unanswered write doubles a search that fails. So the first search leaves out those whose
 * value nobody has seen, and its refusal stands if the whole search does not end.
 */
function refusalOf(calls: readonly Call[]): string | null {
  const seen = new Set(
    calls.map(({ input, output }) => (input?.kind === 'swap' ? input.from : output)),
  )
  const likely = calls.filter(({ id, outcome }) => outcome === 'done' || seen.has(id))
  const verdict = checkLinearizability(MODEL, likely.map(operationOf))
  if (verdict.isLinearizable) return null
  // Only a swap that has found another value can depend on a write that nobody has seen.
  if (!verdict.unexplained.some(({ result }) => result?.output === false))
    return describeRefusal(verdict)
  try {
    const whole = checkLinearizability(MODEL, calls.map(operationOf))
    return whole.isLinearizable ? null : describeRefusal(whole)
  } catch (error) {
    return `${describeRefusal(verdict)}\nWith all unanswered writes: ${String(error)}`
  }
}

function operationOf(call: Call): Operation<RegisterInput, RegisterOutput> {
  const { host, input, calledAt, returnedAt, output, outcome } = call
  const result = outcome === 'done' ? { output, returnedAt } : null
  return { client: host, input: input as RegisterInput, calledAt, result }
}
