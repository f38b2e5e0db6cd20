/** The control method behind `--when quiet`. */
import { invalid, nullable, text } from '../../../base/control/fields.ts'
import { method } from '../../../base/control/methods.ts'
import { areTexts } from '../../../base/files/json-file.ts'
import type { QuietHourDeps } from './find-quiet-hour.ts'

export const quietHourMethods = {
  /**
   * Finds the quietest hour of the nodes that serve `database`, or else of `nodes`: null for all
   * nodes, and an empty list for the local one.
   */
  'quiet-hour': method(
    { nodes: nullable(names), database: nullable(text('the name of a database')) },
    async (deps: QuietHourDeps, request) => {
      const { findQuietHour } = await import('./find-quiet-hour.ts')
      return await findQuietHour(deps, request)
    },
  ),
}

function names(value: unknown): readonly string[] {
  if (areTexts(value)) return value
  throw invalid('the nodes must be a list of names')
}
