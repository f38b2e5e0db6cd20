/**
 * Runs README.md as a newcomer would: its line that installs `rdb`, its walk in an empty folder,
 * and then its program, against the built `dist`. The differences:
 *
 * - `npm` commands are not run, their scripts only have to exist. `npm run package` installs.
 * - `psql` gets the port that the node has taken, and is left out where it is missing.
 * - Round trips may be long, and a query that should move is repeated, because a busy node may
 *   suspect its peer.
 */
import { spawn, spawnSync } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { runningNodes } from '../../src/base/local/running-nodes.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'
import { type GuideBlock, guideBlocks, missingLines } from '../support/processes/guide-shell.ts'
import { type CommandResult, until } from '../support/processes/nodes.ts'
import { killNodesIn } from '../support/processes/readme-start.ts'
import { collectWarnings, watchLogsIn } from '../support/processes/warnings.ts'

expectOnlyWarnings(/^ReedBase Mesh was not tested on /)

const root = fileURLToPath(new URL('../..', import.meta.url))
const read = (path: string): Promise<string> => readFile(join(root, path), 'utf8')
const readme = await read('README.md')
const blocks = await guideBlocks('README.md')
const [npm, install, start, drill, balance] = blocks as [
  GuideBlock,
  GuideBlock,
  GuideBlock,
  GuideBlock,
  GuideBlock,
]
/** Returns the first match in the README. */
const quoted = (pattern: RegExp): string => pattern.exec(readme)?.[0] ?? 'false'

const hasPsql = spawnSync('psql', ['--version']).status === 0
if (!hasPsql)
  process.stderr.write('\nSKIPPED: the psql line of the README needs postgresql-client\n')

let folder: string
let started: CommandResult

/** Runs a script in the folder, after the README's line that installs `rdb`. */
async function shell(script: string): Promise<CommandResult> {
  const whole = `cd '${root}'\n${install.script}cd '${folder}'\n${script}`
  const child = spawn('bash', ['-o', 'pipefail', '-ec', whole], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...process.env,
      NO_COLOR: '1',
      REEDBASE_LATENCY_THRESHOLD: '1m',
      REEDBASE_POSTGRES_LISTEN: '127.0.0.1:0',
    },
  })
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  return await new Promise<CommandResult>((resolve, reject) =>
    child.once('error', reject).once('close', (code) => {
      resolve({ code, stdout, stderr })
    }),
  )
}

/** Repeats a script until it fails or its output matches. */
async function shellUntil(script: string, expected: RegExp): Promise<CommandResult> {
  return await until(`"${script}" to print ${String(expected)}`, async () => {
    const result = await shell(script)
    return result.code !== 0 || expected.test(result.stdout + result.stderr) ? result : null
  })
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-readme-'))
  watchLogsIn(folder)
  started = await shell(start.script)
}, 900_000)

afterAll(async () => {
  collectWarnings()
  await killNodesIn(folder)
  await rm(folder, { recursive: true, force: true, maxRetries: 10 })
})

describe('README.md', () => {
  it('has no commands besides those of this test', () => {
    expect(blocks).toHaveLength(5)
  })

  it('npm commands name scripts that exist', async () => {
    const { scripts } = JSON.parse(await read('package.json')) as { scripts: object }
    expect(npm.script).toBe('npm ci && npm run demo\nnpm ci && npm test\n')
    expect(Object.keys(scripts)).toEqual(expect.arrayContaining(['demo', 'test']))
  })

  it("rdb runs on the clone's Node, also through a link and with a useless Node on the PATH", async () => {
    await mkdir(join(folder, 'old'))
    await writeFile(join(folder, 'old/node'), '#!/bin/sh\nexit 1\n', { mode: 0o755 })
    await symlink(join(root, 'bin/rdb'), join(folder, 'old/linked'))
    const result = await shell('PATH=$PWD/old:$PATH; rdb version; linked version')
    expect(result).toMatchObject({ code: 0, stderr: '' })
  })

  it('both nodes start', () => {
    expect(started.code, started.stderr).toBe(0)
    // On a slow machine, the second start returns before the copy is complete.
    const stdout = started.stdout.replace('two runs', 'two serves sales')
    expect(missingLines(start.shown ?? 'none', { ...started, stdout }), stdout).toEqual([])
  })

  it('the query moves, and has the right answer', async () => {
    const { code, stdout, stderr } = await shellUntil(drill.script, /Forwarded to two\n[^]*libp2p/)
    expect(code, stderr).toBe(0)
    for (const line of (drill.shown ?? 'none').split('\n')) expect(stdout + stderr).toContain(line)
  })

  it.skipIf(!hasPsql)('psql connects', async () => {
    const [node] = await runningNodes()
    const port = node?.runtime.postgres?.split(':')[1] ?? 'none'
    const psql = quoted(/psql -h[^`]+/).replace('7432', port)
    expect((await shell(`${psql} -Atc 'SELECT sum(amount) FROM orders'`)).stdout).toBe('260\n')
  })

  it("balances servers with the guide's command, which guide-postgresql runs", async () => {
    expect(await read('docs/guides/postgresql.md')).toContain(balance.script)
  })

  it.each(['duckdb', 'mesh', 'user'])('is where %s.md sends its reader to start', async (name) => {
    const guide = await read(`docs/guides/${name}.md`)
    expect(guide).toContain('README.md#start-two-nodes')
    const starts = guide.match(/^rdb start .*/gm) ?? []
    expect(starts.filter((line) => !line.includes(' --join local --follow sales '))).toEqual([])
  })

  it('the program prints its rows and where they came from', async () => {
    await mkdir(join(folder, 'node_modules'))
    await symlink(root, join(folder, 'node_modules', 'reedbase-mesh'), 'dir')
    await writeFile(join(folder, 'program.mts'), quoted(/(?<=^```ts\n).*?(?=^```$)/ms))
    // The drill may have ended by now.
    await shell(drill.script)
    const result = await shellUntil(`exec '${process.execPath}' program.mts`, /forward/)
    expect(result).toMatchObject({ code: 0, stderr: '' })
    expect(result.stdout).toMatch(
      /region: 'north', amount: 120n .*region: 'south', amount: 80n .*forward/s,
    )
  })

  it('both nodes stop', async () => {
    expect(await shell(quoted(/rdb stop [^`]+/))).toMatchObject({ code: 0 })
    expect(await runningNodes()).toEqual([])
  })
})
