import type { Writable } from 'node:stream'
import split from 'split2'
import { CONTROL_LINE_BYTES_MAX } from './wire.ts'

/** Passes on each line of the bytes written to it, and fails at a line that is too long. */
export function controlLines(onLine: (line: string) => void): Writable {
  const take = (line: string): void => {
    // `maxLength` counts characters, and bounds only a line whose end has not arrived.
    if (Buffer.byteLength(line) > CONTROL_LINE_BYTES_MAX)
      throw new RangeError('the line is too long')
    onLine(line)
  }
  return split('\n', take, { maxLength: CONTROL_LINE_BYTES_MAX })
}
