/**
 * Runs README.md as a newcomer would: every `sh` line in order in an empty folder, then the
 * program, against the built `dist`. What is changed in them:
 *
 * - `npm` commands are not run, their scripts only have to exist. `npm run package` installs `rdb`.
 * - Seeds and `psql` get the ports that the node has taken. `psql` is left out where it is missing.
 * - Each command waits until the nodes know each other's copies, round trips may be long, and a
 *   query that should move is repeated, as the README says for a busy machine.
 */
import { spawn, spawnSync } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { runningNodes } from '../../src/base/local/running-nodes.ts'
import { callControlOnce } from '../../src/base/control/control-client.ts'
import type { DatabaseView } from '../../src/databases/views.ts'
import { type CommandResult, until } from '../support/processes/nodes.ts'
import { collectWarnings, watchLogsIn } from '../support/processes/warnings.ts'
import { expectOnlyWarnings, OF_A_KILLED_NODE } from '../support/expected-warnings.ts'

expectOnlyWarnings(...OF_A_KILLED_NODE, /^ReedBase Mesh was not tested on /)

const root = fileURLToPath(new URL('../..', import.meta.url))
const readme = await readFile(join(root, 'README.md'), 'utf8')
const blocks = (language: string): string[] =>
  [...readme.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))].map(
    ([, code]) => code ?? '',
  )
const lines = blocks('sh')
  .flatMap((block) => block.split('\n'))
  .filter((line) => line !== '' && !line.startsWith('#'))
const isNpm = (line: string): boolean => line.startsWith('npm ')

const needsServers = (line: string): boolean => line.includes('servers=all')
const hasPsql = spawnSync('psql', ['--version']).status === 0
if (!hasPsql)
  process.stderr.write('\nSKIPPED: the psql line of the README needs postgresql-client\n')

let folder: string
const results: Array<{ readonly line: string; readonly result: CommandResult }> = []

/** Runs a line with `rdb` as an installed command. */
async function shell(command: string): Promise<CommandResult> {
  const child = spawn('bash', ['-o', 'pipefail', '-ec', command], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...process.env,
      NO_COLOR: '1',
      REEDBASE_LATENCY_THRESHOLD: '1m',
      REEDBASE_POSTGRES_LISTEN: '127.0.0.1:0',
      PATH: `${join(folder, 'bin')}:${process.env['PATH'] ?? ''}`,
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

/** Waits until every running node knows a ready copy at each of them. */
async function untilCopiesAreReady(): Promise<void> {
  const nodes = await runningNodes()
  for (const { dataDir } of nodes)
    await until('the nodes to know all copies', async () => {
      const databases = (await callControlOnce(
        { dataDir },
        { method: 'databases' },
      )) as DatabaseView[]
      return databases.every(
        ({ copies }) => copies.length === nodes.length && copies.every(({ ready }) => ready),
      )
    })
}

/** Repeats a command until its output matches, because a busy node may suspect its peer. */
async function shellUntil(command: string, expected: RegExp): Promise<CommandResult> {
  return await until(`"${command}" to print ${String(expected)}`, async () => {
    const result = await shell(command)
    return result.code !== 0 || expected.test(result.stdout + result.stderr) ? result : null
  })
}

async function runLine(line: string): Promise<CommandResult> {
  if (line.includes('--verbose')) return await shellUntil(line, /Forwarded to two\n[^]*libp2p/)
  if (line === 'rdb db:nodes sales') return await shellUntil(line, /two.*remote.*Healthy/)
  if (line === 'rdb members') return await shellUntil(line, /three.*failed/)
  if (line.includes('<process>')) {
    const [, pid = 'none'] = /process (\d+)/i.exec(ran('start').at(-1)?.stdout ?? '') ?? []
    return await shell(line.replace('<process>', pid))
  }
  if (line.includes('--seed')) {
    const [, port = 'none'] = /\/tcp\/(\d+)/.exec((await shell('rdb status')).stdout) ?? []
    return await shell(line.replace('7400', port))
  }
  if (!line.startsWith('psql ')) return await shell(line)
  const [node] = await runningNodes()
  const port = node?.runtime.postgres?.split(':')[1]
  if (port === undefined) throw new Error('no node listens for PostgreSQL clients')
  return await shell(line.replace('7432', port))
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-readme-'))
  watchLogsIn(folder)
  await mkdir(join(folder, 'bin'))
  await writeFile(
    join(folder, 'bin/rdb'),
    `#!/bin/sh\nexec '${process.execPath}' '${join(root, 'bin/rdb.js')}' "$@"\n`,
    { mode: 0o755 },
  )
  for (const line of lines) {
    if (isNpm(line) || needsServers(line) || (line.startsWith('psql ') && !hasPsql)) continue
    const result = await runLine(line)
    if (result.code !== 0) throw new Error(`"${line}" ended with ${result.code}: ${result.stderr}`)
    results.push({ line, result })
    if (/^rdb (?:start|db:follow) /.test(line)) await untilCopiesAreReady()
  }
}, 900_000)

afterAll(async () => {
  collectWarnings()
  for (const { dataDir } of await runningNodes()) await shell(`rdb stop --data-dir '${dataDir}'`)
  await rm(folder, { recursive: true, force: true })
})

const ran = (command: string): CommandResult[] =>
  results.filter(({ line }) => line.startsWith(`rdb ${command}`)).map(({ result }) => result)

describe('README.md', () => {
  it('npm commands name scripts that exist', async () => {
    const { scripts } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as {
      scripts: Record<string, string>
    }
    const commands = lines.filter(isNpm).flatMap((line) => line.split(' && '))
    expect(commands).toContain('npm ci')
    for (const command of commands.filter((name) => !/^npm (?:ci$|link )/.test(name))) {
      expect(Object.keys(scripts), command).toContain(/^npm (?:run )?([\w:-]+)$/.exec(command)?.[1])
    }
  })

  it('both queries answer, the first one here, the second one on the other node', () => {
    const [first, second] = ran('db:query') as [CommandResult, CommandResult]
    const rows = ['{"region":"north","total":180}', '{"region":"south","total":80}']
    expect(first.stdout.trimEnd().split('\n')).toEqual(rows)
    expect(first.stderr).toBe('')
    expect(second.stdout.trimEnd().split('\n')).toEqual(rows)
    expect(blocks('text')).toHaveLength(2)
    for (const line of blocks('text')[1]?.split('\n') ?? []) expect(second.stderr).toContain(line)
  })

  it("balances servers with the guide's command, which guide-postgresql runs", async () => {
    const guide = await readFile(join(root, 'docs/guides/postgresql.md'), 'utf8')
    expect(lines.filter(needsServers).map((line) => guide.includes(line))).toEqual([true])
  })

  it('the log shows the join', () => {
    expect(ran('logs')[0]?.stdout).toContain(blocks('text')[0])
  })

  it('the log shows the failure', async () => {
    expect((await shell('rdb logs --node one')).stdout).toMatch(/ warn {2}three failed: \w/)
  })

  it('the rows from before and after the kill are there', () => {
    expect(ran('db:query').at(-1)?.stdout).toBe('{"name":"milk"}\n{"name":"tea"}\n')
  })

  it.skipIf(!hasPsql)('psql gets the same sums', () => {
    const psql = results.find(({ line }) => line.startsWith('psql '))
    expect(psql?.result.stdout).toMatch(/north +\| +180\n +south +\| +80\n/)
  })

  it('the table shows both nodes and the drill', () => {
    const [nodes] = ran('db:nodes') as [CommandResult]
    expect(nodes.stdout).toMatch(/local.*overloaded.*95/is)
    expect(nodes.stdout).toMatch(/two.*remote.*healthy/is)
  })

  it('the program prints its rows and where they came from', async () => {
    await mkdir(join(folder, 'node_modules'))
    await symlink(root, join(folder, 'node_modules', 'reedbase-mesh'), 'dir')
    const [program] = blocks('ts') as [string]
    await writeFile(join(folder, 'program.mts'), program)
    const result = await shellUntil(`exec '${process.execPath}' program.mts`, /forward/)
    expect(result).toMatchObject({ code: 0, stderr: '' })
    expect(result.stdout).toMatch(
      /region: 'north', amount: 120n .*region: 'south', amount: 80n .*forward/s,
    )
  })
})
