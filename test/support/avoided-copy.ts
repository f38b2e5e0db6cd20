import type { AvoidedCopy } from '../../src/databases/copies/core/trouble.ts'

/** A damaged copy of `shop` at the node `b`. */
export function avoidedCopy(changes: Partial<AvoidedCopy> = {}): AvoidedCopy {
  return {
    database: 'shop',
    peerId: 'b',
    name: 'b',
    code: 'damaged',
    reason: 'is damaged (error 58P01), so reads go to c',
    nextStep: 'Rebuild it.',
    sinceWallMs: 0,
    ...changes,
  }
}
