import * as fs from 'node:fs'

/** Works as `fs.globSync`, without the ExperimentalWarning that early releases of Node 22 print. */
export function globSync(pattern: string, options: { readonly cwd: string }): string[] {
  const { emitWarning } = process
  process.emitWarning = (): void => undefined
  try {
    return fs.globSync(pattern, options)
  } finally {
    process.emitWarning = emitWarning
  }
}
