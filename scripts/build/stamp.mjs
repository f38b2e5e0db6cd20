// Writes the commit of this checkout to dist/build.txt, so that nodes can show which build they
// run. Without git, or outside of a checkout, the build has no such file.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'

const path = 'dist/build.txt'

/** Returns null if git cannot name the commit. */
function describeCommit() {
  // Without this check, git would name the commit of a repository further up.
  if (!existsSync('.git')) return null
  const { status, stdout, stderr, error } = spawnSync(
    'git',
    ['describe', '--always', '--abbrev=8', '--exclude=*', '--dirty'],
    { encoding: 'utf8' },
  )
  if (status === 0) return stdout
  console.error(`note: this build names no commit: ${error?.message ?? stderr.trim()}`)
  return null
}

const commit = describeCommit()
if (commit === null) rmSync(path, { force: true })
// A node that starts meanwhile would take a rewritten file for another build.
else if (!existsSync(path) || readFileSync(path, 'utf8') !== commit) writeFileSync(path, commit)
