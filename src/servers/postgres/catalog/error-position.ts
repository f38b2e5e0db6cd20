/** Maps an error's position in a rewritten statement back to the client's statement. */
import { MeshError } from '../../../base/errors.ts'
import type { StatementPlan } from './types.ts'

export function withClientPosition(error: unknown, { originOf }: StatementPlan): unknown {
  if (!(error instanceof MeshError) || originOf === undefined) return error
  const { position } = error.details
  if (typeof position !== 'number') return error
  return new MeshError(error.code, error.message, {
    nextStep: error.nextStep,
    details: { ...error.details, position: originOf(position) },
    cause: error,
  })
}
