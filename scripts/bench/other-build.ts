/** The build that a bench compares this checkout with. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { hasCommit, OldVersion } from '../../test/released/old-version.ts'
import { RELEASED_COMMITS } from '../../test/released/recordings.ts'
import { refuse } from '../flags.ts'

/**
 * Returns the folder of that build.
 * @param against a built checkout, or the name of a release, which is built from git history
 */
export async function otherBuild(against: string): Promise<string> {
  const commit = RELEASED_COMMITS[against]
  if (commit === undefined) {
    if (existsSync(join(against, 'dist'))) return resolve(against)
    const releases = Object.keys(RELEASED_COMMITS).join(', ')
    refuse(`${against} is no built checkout: run npm ci there, or name one of ${releases}`)
  }
  if (!hasCommit(commit))
    refuse(`this clone lacks the release ${against}: run git fetch --unshallow, or pass --against`)
  return (await OldVersion.build(against)).folder
}
