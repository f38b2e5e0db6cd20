/**
 * Runs every `sh` line of docs/guides/copies.md in order. The node `one` serves the DuckDB primary
 * `sales` and the folder `orders`. The guide starts the follower `two`, which gets the commands
 * that name no node.
 */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { callControlOnce } from '../../src/base/control/control-client.ts'
import { runningNodes } from '../../src/base/local/running-nodes.ts'
import type { NodesView } from '../../src/databases/views.ts'
import type { NodeStatusView } from '../../src/node/status-view.ts'
import { type CommandResult, runRdb, until } from '../support/processes/nodes.ts'
import { collectWarnings, watchLogsIn } from '../support/processes/warnings.ts'
import { expectOnlyWarnings, OF_A_KILLED_NODE } from '../support/expected-warnings.ts'

// The follower may see the smaller file before the guide resets it.
expectOnlyWarnings(...OF_A_KILLED_NODE, /^sales at one was replaced by another file/)

const guide = await readFile(new URL('../../docs/guides/copies.md', import.meta.url), 'utf8')
const lines = [...guide.matchAll(/^```sh\n(.*?)^```$/gms)].flatMap(([, block = '']) =>
  block.trimEnd().split('\n'),
)

let folder: string
const results = new Map<string, CommandResult>()
const follower = (...names: string[]): string => join(folder, '.reedbase-2', ...names)

async function rdb(line: string): Promise<CommandResult> {
  const words = [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(
    ([, quoted, plain]) => quoted ?? plain ?? '',
  )
  const env =
    words[1] === 'start'
      ? {
          REEDBASE_LATENCY_THRESHOLD: '1m',
          REEDBASE_HTTP_LISTEN: 'off',
        }
      : { REEDBASE_DATA_DIR: follower() }
  return await runRdb(words.slice(1), { cwd: folder, env })
}

async function succeed(line: string): Promise<CommandResult> {
  const result = await rdb(line)
  if (result.code !== 0) throw new Error(`"${line}" ended with ${result.code}: ${result.stderr}`)
  return result
}

async function isServed(name: string): Promise<boolean> {
  const status = await callControlOnce({ dataDir: follower() }, { method: 'status' })
  return (status as NodeStatusView).databases.some((one) => one.name === name && one.ready)
}

/** A primary that restarts lends its writes only to a follower that it has heard of. */
async function knowsFollower(): Promise<boolean> {
  const { stdout } = await succeed('rdb db:nodes sales --json --node one')
  return (JSON.parse(stdout) as NodesView).nodes.some(
    ({ name, role, replication }) =>
      name === 'two' && role !== 'primary' && replication?.part === 'follower',
  )
}

async function hasHandedBack(): Promise<boolean> {
  return (await readFile(follower('node.log'), 'utf8')).match(/handed over to one/g)?.length === 2
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-copies-guide-'))
  watchLogsIn(folder)
  await mkdir(join(folder, 'orders'))
  await writeFile(join(folder, 'orders/items.csv'), 'n\n1\n')
  await succeed('rdb start ./orders --name one --background')
  await succeed('rdb db:create sales --node one')
  await succeed('rdb coordination:init --node one')
  let listedBeforeStop = ''
  for (const line of lines) {
    if (line.endsWith('--everywhere'))
      await until('a leader', async () => (await rdb('rdb lease:list')).code === 0)
    if (line.startsWith('mv ')) {
      const [, from = '', to = ''] = line.split(' ')
      expect(listedBeforeStop).toContain(to)
      await rename(join(folder, from), join(folder, to))
      continue
    }
    if (line.startsWith('rdb stop'))
      listedBeforeStop = (await succeed('rdb db:databases --json --node one')).stdout
    if (line.startsWith('rdb restart') && listedBeforeStop === '')
      await until('one to know its follower', knowsFollower)
    if (line.includes('small.duckdb --node')) await until('the writes to return', hasHandedBack)
    results.set(line, await succeed(line))
    const [, command, name = ''] = line.split(' ')
    if (command === 'start') await until('the copy', () => isServed('sales'))
    if (command === 'db:follow') await until(`${name} to be served`, () => isServed(name))
    if (command === 'db:unfollow')
      await until(`${name} to be deleted`, () => !existsSync(follower('copies', name)))
  }
})

afterAll(async () => {
  collectWarnings()
  const nodes = (await runningNodes()).filter(({ dataDir }) => dataDir.startsWith(folder))
  await Promise.all(nodes.map(({ dataDir }) => runRdb(['stop', '--data-dir', dataDir])))
  await rm(folder, { recursive: true, force: true })
})

const printed = (start: string): string | undefined =>
  [...results].find(([line]) => line.startsWith(start))?.[1].stdout

describe('docs/guides/copies.md', () => {
  it('its commands say what they have done', () => {
    expect(printed('rdb db:follow orders --bandwidth')).toMatch(
      /^two follows orders, and serves it from .*copies.orders\.\nSaved in /,
    )
    expect(printed('rdb db:unfollow orders --node')).toMatch(/Still served by one\.\nDeleted /)
    expect(printed('rdb db:follow orders --everywhere')).toContain('follow=true for the whole mesh')
  })

  it('the writes move by db:promote, and for a rolling restart', async () => {
    expect(printed('rdb db:promote sales --to')).toBe('Writes to sales go to one from now on.\n')
    const logged = async (text: RegExp): Promise<number | undefined> =>
      (await readFile(follower('node.log'), 'utf8')).match(text)?.length
    expect(await logged(/writes of sales are taken over from one/g)).toBe(2)
  })

  it('db:follow refuses an unknown name, and a node with files of its own', async () => {
    const [unknown, own] = await Promise.all([
      rdb('rdb db:follow order'),
      rdb('rdb db:follow orders --node one'),
    ])
    expect(unknown.stderr).toMatch(/no node serves order.*orders/)
    expect(own.stderr).toContain('so it cannot follow it')
    expect(await readFile(follower('reedbase.yaml'), 'utf8')).not.toContain('order')
  })
})
