/** Installs versions of the package once, so that hosts can copy the installations. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { OldVersion } from '../../../test/released/old-version.ts'
import { RELEASED_VERSIONS } from '../../../test/released/recordings.ts'

export const RELEASE = RELEASED_VERSIONS.at(-1) ?? ''
/** `current` for this checkout, or the name of a release. */
export type Version = string

const repository = fileURLToPath(new URL('../../..', import.meta.url))
const run = promisify(execFile)

/** Returns the prefix of a global installation below the folder, and makes it if it is missing. */
export async function installed(version: Version, folder: string): Promise<string> {
  const prefix = join(folder, version)
  if (existsSync(join(prefix, 'bin/rdb'))) return prefix
  process.stderr.write(`installing the package: ${version}\n`)
  mkdirSync(prefix, { recursive: true })
  const cwd = version === 'current' ? repository : (await OldVersion.build(version)).folder
  const pack = ['pack', '--ignore-scripts', '--silent', '--pack-destination', prefix]
  const { stdout } = await run('npm', pack, { cwd })
  const archive = join(prefix, stdout.trim().split('\n').at(-1) ?? '')
  await run('npm', ['install', '-g', '--prefer-offline', '--prefix', prefix, archive])
  return prefix
}
