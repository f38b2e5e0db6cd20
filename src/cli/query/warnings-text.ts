/** The warnings of a result, for the standard error. */
import { describeWarning, type QueryWarning } from '../../query-protocol/core/warnings.ts'
import type { TextOutput } from '../context.ts'

/** Warnings in a row that have the same next step share it. */
export function warningsText(
  warnings: readonly QueryWarning[],
  { style }: Pick<TextOutput, 'style'>,
  label: 'warning:' | 'notice:' | 'doubt:' = 'warning:',
): string {
  return warnings
    .map(describeWarning)
    .map(({ message, nextStep }, index, all) => {
      const hasOwnStep = nextStep !== null && nextStep !== all[index + 1]?.nextStep
      const next = hasOwnStep ? `${style('dim', 'next:')} ${nextStep}\n` : ''
      return `${style('yellow', label)} ${message}\n${next}`
    })
    .join('')
}
