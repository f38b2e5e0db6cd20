/**
 * A stand-in is a small file that a follower gets in place of one that its source cannot read or
 * send. It holds the reason, so that its table fails there as it does at the source. A folder has
 * its stand-in inside.
 */
import { readFileSync } from 'node:fs'
import { parseFields } from '../../../base/json-fields.ts'
import { statOf } from './file-stat.ts'
import type { TableProblem } from './table-files.ts'

export const FOLDER_STAND_IN = 'reedbase-stand-in.csv'
/** All stand-ins have this size, so that other files need not be opened. */
const STAND_IN_BYTES = 4_093

/** Begins as a damaged gzip file, so that a release without stand-ins fails the table, too. */
const MAGIC = Buffer.from('\x1f\x8b\0reedbase stand-in\n', 'latin1')
/** JSON takes up to six bytes for a character. */
const REASON_CHARACTERS_MAX = 600

/** The reason why a file or folder cannot be read. The message follows its name in a sentence. */
export class FileFault extends Error {
  override readonly name = 'FileFault'
  readonly nextStep: string

  constructor(reason: string, nextStep: string, cause?: unknown) {
    super(reason, { cause })
    this.nextStep = nextStep
  }

  problemOf(name: string): TableProblem {
    return { message: `${name} ${this.message}`, nextStep: this.nextStep }
  }
}

export function encodeStandIn({ message, nextStep }: FileFault): Buffer {
  const reason = message.slice(0, REASON_CHARACTERS_MAX)
  const step = nextStep.slice(0, REASON_CHARACTERS_MAX)
  const bytes = Buffer.alloc(STAND_IN_BYTES, ' ')
  bytes.write(JSON.stringify({ reason, nextStep: step }), MAGIC.copy(bytes))
  return bytes
}

/** Returns null for a path that is no stand-in. @throws the file system's error */
export function readStandIn(path: string, size = statOf(path)?.size): FileFault | null {
  if (size !== STAND_IN_BYTES) return null
  const bytes = readFileSync(path)
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) return null
  const { reason, nextStep } = parseFields(bytes.subarray(MAGIC.length))
  if (typeof reason !== 'string' || typeof nextStep !== 'string') return null
  return new FileFault(reason, nextStep)
}
