import { MeshError } from '../../base/errors.ts'

export function archiveError(message: string, nextStep: string, cause?: unknown): MeshError {
  return new MeshError('ERR_ARCHIVE', message, { nextStep, cause })
}

export function unarchivableError(database: string): MeshError {
  return new MeshError(
    'ERR_OPTION_INVALID',
    `${database} is no DuckDB file, so it has no archive`,
    {
      nextStep: 'Remove the setting archive, and back data files up with a tool for files.',
    },
  )
}

/** A call of the store has failed. `refused`: a retry cannot help until the operator acts. */
export class StoreError extends MeshError {
  readonly kind: 'full' | 'refused' | 'failed'

  constructor(kind: StoreError['kind'], message: string, nextStep: string) {
    super('ERR_ARCHIVE', message, { nextStep })
    this.kind = kind
  }
}

/** The store answers, but an object is not what was written. */
export class DamagedObject extends MeshError {
  constructor(url: string, fault: 'is missing' | 'is damaged') {
    super('ERR_ARCHIVE', `${url} ${fault}`, {
      nextStep: 'Put the object back, and run rdb archive:verify.',
      details: { object: url },
    })
  }
}

/** For `catch`: lets work go on without a damaged object, but not without the store. */
export function nullIfDamaged(error: unknown): null {
  if (error instanceof DamagedObject) return null
  throw error
}
