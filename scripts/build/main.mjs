// Builds dist. With --if-stale it does so only if a source has changed since the last build.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'

const SOURCES = ['src/**', 'scripts/build/*.mjs', 'tsconfig*.json', 'package*.json']
/** These change when another commit's script builds dist. */
const OUTPUTS = ['dist/.tsbuildinfo', 'dist/bundle/main.js']
/** Holds the hashes of the sources and outputs of the last whole build. */
const RECORD = 'dist/.sources'

function hashOf(patterns) {
  const hash = createHash('sha256')
  for (const path of globSync(patterns).sort())
    if (statSync(path).isFile()) hash.update(path).update(readFileSync(path))
  return hash.digest('hex')
}

function run(...args) {
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

/** The compiler keeps what it made of a source that has gone. */
function removeOrphans() {
  for (const path of globSync('**/*.js.map', { cwd: 'dist' })) {
    const name = path.slice(0, -'.js.map'.length)
    if (existsSync(`src/${name}.ts`)) continue
    for (const end of ['js', 'js.map', 'd.ts']) rmSync(`dist/${name}.${end}`, { force: true })
  }
}

const sources = hashOf(SOURCES)
const isCurrent = existsSync(RECORD) && readFileSync(RECORD, 'utf8') === sources + hashOf(OUTPUTS)
if (!isCurrent || !process.argv.includes('--if-stale')) {
  rmSync(RECORD, { force: true })
  removeOrphans()
  run('node_modules/typescript-7/bin/tsc', '-p', 'tsconfig.build.json')
  for (const step of ['dashboard', 'bundle', 'bundle-types']) run(`scripts/build/${step}.mjs`)
  writeFileSync(RECORD, sources + hashOf(OUTPUTS))
}
run('scripts/build/stamp.mjs')
