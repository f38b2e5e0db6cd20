import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

export const softwareVersion: string = (
  createRequire(import.meta.url)('../../package.json') as { version: string }
).version

const buildFile = new URL('../build.txt', import.meta.url)

/**
 * The commit that this program was built from, such as `ebb01667`, or `ebb01667-dirty` with
 * uncommitted changes. Null for a build outside of git. scripts/build/stamp.mjs writes it.
 */
export const softwareBuild: string | null = existsSync(buildFile)
  ? readFileSync(buildFile, 'utf8').trim()
  : null
