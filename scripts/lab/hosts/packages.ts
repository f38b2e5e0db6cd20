/** Installs versions of the package once, so that hosts can copy the installations. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { buildLastRelease } from '../../../test/released/old-version.ts'
import type { LAST_RELEASE } from '../../../test/released/recordings.ts'

/** `current` stands for this checkout. */
export type Version = 'current' | typeof LAST_RELEASE

const repository = fileURLToPath(new URL('../../..', import.meta.url))
const run = promisify(execFile)

/** Returns the prefix of a global installation below the folder, and makes it if it is missing. */
export async function installed(version: Version, folder: string): Promise<string> {
  const prefix = join(folder, version)
  if (existsSync(join(prefix, 'bin/rdb'))) return prefix
  process.stderr.write(`installing the package: ${version}\n`)
  mkdirSync(prefix, { recursive: true })
  const cwd = version === 'current' ? repository : await buildLastRelease()
  const pack = ['pack', '--ignore-scripts', '--silent', '--pack-destination', prefix]
  const { stdout } = await run('npm', pack, { cwd })
  const archive = join(prefix, stdout.trim().split('\n').at(-1) ?? '')
  await run('npm', ['install', '-g', '--prefer-offline', '--prefix', prefix, archive])
  return prefix
}
