/** Judges the history of the counters lab against the data at the end. */
import type { Report } from '../report.ts'
import type { Kind } from './connections.ts'
import type { Failure } from './errors.ts'
import { type Addition, type Counter, counterOf } from './tables.ts'

const EXAMPLES_MAX = 3

export interface Change {
  readonly id: number
  readonly kind: Kind
  readonly host: number
  readonly way: string
  readonly isSingle: boolean
  readonly additions: readonly Addition[]
  /** In the format of the nodes' logs. */
  readonly calledAt: string
  readonly outcome: 'acknowledged' | 'rolled back' | 'unknown'
  readonly failure: Failure | null
}

export function judge(changes: readonly Change[], counters: readonly Counter[]): Report {
  const places = new Map<number, string[]>()
  for (const counter of counters)
    for (const id of idsOf(counter)) places.set(id, [...(places.get(id) ?? []), counter.name])
  const isKept = ({ id }: Change): boolean => places.has(id)
  const isWhole = ({ id, additions }: Change): boolean =>
    places.get(id)?.toSorted().join() === additions.map(counterOf).sort().join()
  const having = (outcome: Change['outcome']): Change[] =>
    changes.filter((change) => change.outcome === outcome)
  const balance = sum(
    counters.filter(({ name }) => name.startsWith('accounts.')).map(({ total }) => total),
  )
  const findings: Record<string, string[]> = {
    'acknowledged and lost': having('acknowledged')
      .filter((change) => !isKept(change))
      .map(describe),
    'rolled back and kept': having('rolled back').filter(isKept).map(describe),
    'kept twice or in part': changes
      .filter((change) => isKept(change) && !isWhole(change))
      .map(describe),
    'wrong totals': wrongTotals(changes, counters),
    'wrong sum of the accounts': balance === 0 ? [] : [`it is ${balance}, and was 0`],
    'single statements with a conflict': changes
      .filter(({ isSingle, failure }) => isSingle && failure?.meaning === 'conflict')
      .map(describe),
    'unexpected errors': changes
      .filter(({ failure }) => failure?.meaning === 'unexpected')
      .map(describe),
  }
  const codes = Map.groupBy(
    changes.flatMap(({ failure }) => failure?.code ?? []),
    (code) => code,
  )
  return {
    figures: {
      acknowledged: having('acknowledged').length,
      'rolled back': having('rolled back').length,
      'unknown, kept': having('unknown').filter(isKept).length,
      'unknown, not kept': having('unknown').filter((change) => !isKept(change)).length,
      errors: [...codes].map(([code, { length }]) => `${length} × ${code}`).join(', '),
      ...Object.fromEntries(Object.entries(findings).map(([name, { length }]) => [name, length])),
    },
    violations: Object.entries(findings).flatMap(([name, examples]) =>
      examples.slice(0, EXAMPLES_MAX).map((example) => `${name}: ${example}`),
    ),
  }
}

/** Describes each counter that differs from the sum of the changes whose ids it has. */
function wrongTotals(changes: readonly Change[], counters: readonly Counter[]): string[] {
  const additionsById = new Map(changes.map(({ id, additions }) => [id, additions]))
  return counters.flatMap((counter) => {
    const { name, total } = counter
    const amountOf = (id: number): number =>
      additionsById.get(id)?.find((addition) => counterOf(addition) === name)?.amount ?? NaN
    const expected = sum(idsOf(counter).map(amountOf))
    return total === expected ? [] : [`${name} is ${total}, and its changes add up to ${expected}`]
  })
}

function idsOf({ ids }: Counter): number[] {
  return (ids?.match(/\d+/g) ?? []).map(Number)
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function describe({ id, way, kind, host, calledAt, failure }: Change): string {
  const error = failure === null ? '' : `: ${failure.code} ${failure.message}`
  return `change ${id} (${way}; ${kind} at host${host}, ${calledAt})${error}`
}
