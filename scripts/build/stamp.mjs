// Writes the commit of this checkout to dist/build.txt, so that nodes can show which build they
// run. Without git, or outside of a checkout, the build has no such file.
import { spawnSync } from 'node:child_process'
import { existsSync, rmSync, writeFileSync } from 'node:fs'

const path = 'dist/build.txt'

rmSync(path, { force: true })
// Without this check, git would name the commit of a repository further up.
if (existsSync('.git')) {
  const { status, stdout, stderr, error } = spawnSync(
    'git',
    ['describe', '--always', '--abbrev=8', '--exclude=*', '--dirty'],
    { encoding: 'utf8' },
  )
  if (status === 0) writeFileSync(path, stdout)
  else console.error(`note: this build names no commit: ${error?.message ?? stderr.trim()}`)
}
