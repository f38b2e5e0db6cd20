/** The build that a bench compares this checkout with. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { buildLastRelease, hasLastRelease } from '../../test/released/old-version.ts'
import { LAST_RELEASE } from '../../test/released/recordings.ts'
import { refuse } from '../flags.ts'

/**
 * Returns the folder of that build.
 * @param against a built checkout, or the last release's version, which is built from git history
 */
export async function otherBuild(against: string): Promise<string> {
  if (against !== LAST_RELEASE) {
    if (existsSync(join(against, 'dist'))) return resolve(against)
    refuse(`${against} is no built checkout: run npm ci there, or name the release ${LAST_RELEASE}`)
  }
  if (!hasLastRelease())
    refuse(`this clone lacks the release ${against}: run git fetch --unshallow, or pass --against`)
  return await buildLastRelease()
}
