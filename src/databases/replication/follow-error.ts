import { errorMessage, MeshError } from '../../base/errors.ts'
import { isDiskFull } from '../../base/files/full-disk.ts'
import type { Refusal } from './core/follower-machine.ts'

export function followError(message: string, nextStep: string, cause?: unknown): MeshError {
  return new MeshError('ERR_FOLLOW', message, { nextStep, cause, details: { started: 'no' } })
}

/** The log of a DuckDB file cannot travel to a follower before a checkpoint has ended. */
export class NoStateError extends MeshError {
  constructor(message: string, nextStep: string) {
    super('ERR_FOLLOW', message, { nextStep, details: { started: 'no' } })
  }
}

/** A change of the schema is in the log, and open transactions prevent its checkpoint. */
export class PreventedCheckpoint extends NoStateError {
  constructor(database: string) {
    super(
      `a change of the schema of ${database} travels with its checkpoint, which is delayed`,
      'End the open transactions and long queries at the primary, or wait. If there are none, look at the log of that node.',
    )
  }
}

/** The file of a primary is gone, unreadable or damaged. Its followers are not to blame. */
export class SourceFault extends MeshError {
  constructor(message: string, nextStep: string, cause?: unknown) {
    super('ERR_FOLLOW', message, { nextStep, cause, details: { started: 'no' } })
  }
}

/** The path of a primary leads to a file that lacks its writes. */
export class OtherFileFault extends SourceFault {
  constructor(database: string, path: string) {
    super(
      `${path} is not the file of ${database} that this node has written, or is an older one, or another program has changed it`,
      `Put the right file back, or let a follower take over. To go on with this file and lose the other writes, run on this node: rdb db:promote ${database} --force.`,
    )
  }
}

export function handoverError(message: string, nextStep: string, cause?: unknown): MeshError {
  return new MeshError('ERR_HANDOVER', message, { nextStep, cause })
}

/** Explains an error of the file system in the folder of a copy. */
export function diskError(database: string, folder: string, error: unknown): MeshError {
  if (isDiskFull(error))
    return followError(
      `the disk of ${folder} is too full for the next state of ${database}`,
      'Free some space there: a follower needs twice the size of a DuckDB file. The copy goes on by itself.',
      error,
    )
  if (error instanceof MeshError) return error
  return followError(
    `the copy of ${database} cannot be written: ${errorMessage(error)}`,
    `Check the disk and the permissions of ${folder}.`,
    error,
  )
}

export function unfitError(database: string, engine: string): MeshError {
  return followError(
    `${database} is served by the engine ${engine}, and only DuckDB files and data files can be followed`,
    `Do not follow ${database}. For PostgreSQL, set up a replica with pg_basebackup, and serve that.`,
  )
}

const REFUSALS: Readonly<Record<Refusal, string>> = {
  'other-database': 'is another database of that name',
  'older-epoch': 'is a former primary, which has missed later writes',
  replaced: 'was replaced by another file',
  rewound: 'has gone back, and lacks writes that this copy has',
  emptied: 'has no data files any more',
}

export function refusalError(refusal: Refusal, database: string, source: string): MeshError {
  return followError(
    `${database} at ${source} ${REFUSALS[refusal]}, so this copy keeps what it has`,
    `Put the right data back at ${source}. To accept it as it is and lose this copy's data, unless you export it first, run on the follower's node: rdb db:follow ${database} --reset.`,
  )
}

export function yieldingError(database: string): MeshError {
  return followError(
    `another node has taken over ${database}, and this copy may have commits that it lacks`,
    'Wait: the copy keeps them aside, and follows. That needs a quorum of voters, and disk space.',
  )
}

export function unwritableError(database: string): MeshError {
  return new MeshError(
    'ERR_OPTION_INVALID',
    `${database} consists of data files, which take no writes, so there are none to take over`,
    { nextStep: 'Remove the settings failover and sync. Its followers serve reads without them.' },
  )
}
