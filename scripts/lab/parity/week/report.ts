/** Each step's errors and longest pause, directly and through the nodes. */
import { drawTable } from '../../../../src/cli/output/table.ts'
import { milliseconds, plainOutput } from '../../postgres/report.ts'
import { errorsIn, type Event, type Evidence, longestPauseMs, SIDES } from './judge.ts'

export function drawWeek(evidence: Evidence, violations: readonly string[]): string {
  const figures = ['errors', 'pause'].flatMap((figure) =>
    SIDES.map((side) => ({ title: `${side} ${figure}`, align: 'right' as const })),
  )
  const rows = evidence.steps.map((step) => [
    step.name,
    ...SIDES.map((side) => String(errorsIn(step, evidence[side]).length)),
    ...SIDES.map((side) => milliseconds(Math.round(longestPauseMs(step, evidence[side])))),
  ])
  const details = SIDES.flatMap((side) => {
    const count = (wanted: Event['type']): number =>
      evidence[side].events.filter(({ type }) => type === wanted).length
    const errors = evidence.steps.flatMap((step) =>
      errorsIn(step, evidence[side]).map((message) => `${step.name}: ${message}`),
    )
    return [
      `${side}: ${count('write')} writes acknowledged, ${count('read')} reads`,
      ...[...new Set(errors)].map(
        (error) => `  ${errors.filter((other) => other === error).length} × ${error}`,
      ),
    ]
  })
  return [
    drawTable([{ title: 'step' }, ...figures], rows, plainOutput),
    ...details,
    ...violations.map((violation) => `VIOLATION ${violation}`),
    `The week ${violations.length === 0 ? 'passed' : 'failed'}.\n`,
  ].join('\n')
}
