/** Warnings on the wire. */
import { boundWarnings, type QueryWarning } from '../core/warnings.ts'
import { type Warning, Warnings } from './generated/query.ts'

export function encodeWarnings(warnings: readonly QueryWarning[]): Uint8Array {
  return Warnings.encode({ items: warnings.map(encodeWarning) })
}

function encodeWarning(warning: QueryWarning): Warning {
  const { table, kind, message, nextStep, file, line, column, count } = warning
  return {
    kind,
    message,
    ...(table === null ? {} : { table }),
    ...(nextStep === null ? {} : { nextStep }),
    ...(file === null ? {} : { file }),
    ...(line === null ? {} : { line }),
    ...(column === null ? {} : { column }),
    ...(count === undefined ? {} : { count }),
  }
}

export function decodeWarnings({ items }: Warnings): readonly QueryWarning[] {
  return boundWarnings(
    items.map(({ table = null, nextStep = null, file = null, line = null, ...others }) => ({
      ...others,
      table,
      nextStep,
      file,
      line,
      column: others.column ?? null,
    })),
  )
}
