/** Counts the stale reads and errors among answers. */
import type { Answer } from './application.ts'

export interface Tally {
  readonly checks: number
  readonly stale: number
  readonly errors: number
  readonly firstError: string | null
}

export function tally(answers: readonly Answer[]): Tally {
  const errors = answers.flatMap(({ outcome }) => (outcome instanceof Error ? [outcome] : []))
  return {
    checks: answers.filter(({ isCheck }) => isCheck).length,
    stale: answers.filter(({ outcome }) => outcome === 'stale').length,
    errors: errors.length,
    firstError: errors[0]?.message ?? null,
  }
}
