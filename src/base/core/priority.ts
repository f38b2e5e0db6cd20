export type Priority = 'critical' | 'high' | 'normal' | 'low'

/** Highest first. */
export const PRIORITIES = [
  'critical',
  'high',
  'normal',
  'low',
] as const satisfies readonly Priority[]
