import { BATCH_CREDIT_BYTES_MIN } from './limits.ts'

/** Credit that a batch or a fragment costs. Client and server must compute the same. */
export function creditOfBatch(dataBytes: number): number {
  return Math.max(BATCH_CREDIT_BYTES_MIN, dataBytes)
}
