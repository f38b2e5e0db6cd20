import { BATCH_CREDIT_BYTES_MIN } from './limits.ts'

/** Returns the credit that a batch or a fragment costs. Client and server must agree on it. */
export function creditOfBatch(dataBytes: number): number {
  return Math.max(BATCH_CREDIT_BYTES_MIN, dataBytes)
}
