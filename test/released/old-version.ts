/** Builds the last release out of the git history, for tests, benches and labs. */
import { execFile, execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { LAST_RELEASE_COMMIT } from './recordings.ts'

const repository = fileURLToPath(new URL('../..', import.meta.url))
const run = promisify(execFile)
/** A release never changes, so all checkouts of a user share its build. */
const BUILDS = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'reedbase-releases')

/** False in a shallow clone. */
export function hasLastRelease(): boolean {
  try {
    execFileSync('git', ['cat-file', '-e', `${LAST_RELEASE_COMMIT}^{commit}`], {
      cwd: repository,
      stdio: 'ignore',
    })
    return true
  } catch {
    return false
  }
}

/** Returns the built checkout. Builds it, unless an earlier run has done so. */
export async function buildLastRelease(): Promise<string> {
  const folder = join(BUILDS, LAST_RELEASE_COMMIT)
  if (!existsSync(folder)) await buildInto(folder, LAST_RELEASE_COMMIT)
  return folder
}

/** The folder appears only with a whole build, so that runs can be interrupted, or overlap. */
async function buildInto(folder: string, commit: string): Promise<void> {
  process.stderr.write(`building the release ${commit.slice(0, 8)} in ${folder}\n`)
  await mkdir(BUILDS, { recursive: true })
  const cwd = await mkdtemp(`${folder}-`)
  try {
    const archive = join(cwd, 'source.tar')
    await run('git', ['archive', '--output', archive, commit], { cwd: repository })
    await run('tar', ['-xf', archive], { cwd })
    await rm(archive)
    // With its own libraries, above all its own DuckDB.
    const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund']
    await run('npm', ['ci', ...flags], { cwd })
    await run('npm', ['run', 'build'], { cwd })
    if (!existsSync(folder)) await rename(cwd, folder)
  } finally {
    await rm(cwd, { recursive: true, force: true })
  }
}
