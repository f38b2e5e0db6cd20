/** The rules of the lab, and the table of its results. */
import { drawTable } from '../../../src/cli/output/table.ts'
import { plainOutput } from '../figures.ts'

export const MOVED_PERCENT_MIN = 70

export type Phase = 'overload' | 'lag' | 'promotion' | 'new primary'

/** The outcome of one phase for one application. */
export interface Result {
  readonly application: string
  readonly phase: Phase
  /** Null in the promotion, where the old primary takes its counts with it. */
  readonly reads: { readonly all: number; readonly atReplicas: number } | null
  /** Logins of the application's role at all servers. Absent in the promotion. */
  readonly serverLogins?: number
  readonly writes: number
  readonly missedWrites: number
  readonly errors: readonly string[]
  /** Set in the promotion: whether both instances worked again in time. */
  readonly hasRecovered?: boolean
}

const movedPercent = ({ reads }: Result): number =>
  reads === null || reads.all === 0 ? 0 : Math.floor((100 * reads.atReplicas) / reads.all)

export function violationsOf(result: Result): string[] {
  const { application, phase, writes, missedWrites, errors } = result
  const violations: string[] = []
  const moved = movedPercent(result)
  if ((phase === 'overload' || phase === 'new primary') && moved < MOVED_PERCENT_MIN)
    violations.push(`${moved} % of the reads ran on replicas, less than ${MOVED_PERCENT_MIN} %`)
  if (missedWrites > 0)
    violations.push(`the other instance missed ${missedWrites} of ${writes} writes`)
  if (result.hasRecovered === false) violations.push(`it did not recover: ${errors.at(-1)}`)
  if (phase !== 'promotion' && errors.length > 0)
    violations.push(`${errors.length} errors, the first: ${errors[0]}`)
  return violations.map((text) => `${application}, ${phase}: ${text}`)
}

export function drawResults(results: readonly Result[]): string {
  const figures = ['reads', 'on replicas', 'writes', 'missed', 'errors', 'server logins']
  const columns = [
    ...['phase', 'application'].map((title) => ({ title })),
    ...figures.map((title) => ({ title, align: 'right' as const })),
    { title: 'verdict' },
  ]
  const rows = results.map((result) => [
    result.phase,
    result.application,
    ...(result.reads === null ? ['', ''] : [String(result.reads.all), `${movedPercent(result)} %`]),
    ...[result.writes, result.missedWrites, result.errors.length].map(String),
    String(result.serverLogins ?? ''),
    violationsOf(result).length === 0 ? 'met' : 'MISSED',
  ])
  return drawTable(columns, rows, plainOutput)
}
