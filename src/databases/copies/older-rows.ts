import type { QueryWarning } from '../../query-protocol/core/warnings.ts'

export const OLDER_ROWS = {
  kind: 'older-rows',
  message: 'The primary is down, and this copy may lack commits that earlier reads have seen.',
  nextStep: 'Set consistency=strong to wait for the primary, or consistency=node to accept this.',
  table: null,
  file: null,
  line: null,
  column: null,
} as const satisfies QueryWarning
