// Builds dist. With --if-stale it does so only if a source has changed since the last build.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'

const SOURCES = ['src/**', 'scripts/build/*.mjs', 'tsconfig*.json', 'package*.json']
/** Holds the hash of the sources of the last whole build. */
const RECORD = 'dist/.sources'

function hashSources() {
  const hash = createHash('sha256')
  for (const path of globSync(SOURCES).sort())
    if (statSync(path).isFile()) hash.update(path).update(readFileSync(path))
  return hash.digest('hex')
}

function run(...args) {
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

const sources = hashSources()
const isCurrent = existsSync(RECORD) && readFileSync(RECORD, 'utf8') === sources
if (!isCurrent || !process.argv.includes('--if-stale')) {
  rmSync(RECORD, { force: true })
  run('node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json')
  for (const step of ['dashboard', 'bundle', 'bundle-types', 'stamp'])
    run(`scripts/build/${step}.mjs`)
  writeFileSync(RECORD, sources)
}
