/** Brings real nodes into states without writes or leases, and runs what `rdb doctor` advises. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { Finding } from '../../../src/cli/commands/doctor/finding.ts'
import type { NodeStatusView } from '../../../src/node/status-view.ts'
import { commandsIn } from '../../support/advice.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { type NodeProcess, runRdb, TestMesh } from '../../support/processes/nodes.ts'
import { runRdbHere } from '../../support/processes/rdb-here.ts'

const NAMES = ['a', 'b', 'c']
const AUTOMATIC = ' --failover auto --sync 1'
const addresses = new Map<string, string>()
let mesh: TestMesh

beforeEach(async () => {
  mesh = await TestMesh.create()
  for (const name of NAMES) addresses.set(name, `127.0.0.1:${await freePort()}`)
})
afterEach(() => mesh.stop())

const soon = <T>(check: () => Promise<T>) => vi.waitFor(check, { timeout: 45_000, interval: 500 })
const node = (name: string) => mesh.nodes.findLast((one) => one.name === name) as NodeProcess
const status = (name: string) => node(name).ask<NodeStatusView>({ method: 'status' })

async function start(...names: string[]): Promise<void> {
  for (const name of names) {
    const seeds = [...addresses].flatMap(([other, address]) => (other === name ? [] : address))
    const args = ['--listen', addresses.get(name) ?? '', '--postgres-listen', 'off']
    await mesh.start(name, { seeds, args, databaseArgs: [] })
  }
  for (const name of names) await node(name).ready()
}

async function end(signal: NodeJS.Signals, ...names: string[]): Promise<void> {
  for (const name of names) node(name).child.kill(signal)
  for (const name of names) await node(name).exited
}

async function run(name: string, line: string, ...more: string[]): Promise<string> {
  const [command = '', ...args] = [...line.split(' '), ...more]
  const { code, stdout, stderr } = await (
    /backup|restore|lease:run/.test(command) ? runRdb : runRdbHere
  )([command, ...(args.includes('--node') ? [] : ['--data-dir', node(name).dataDir]), ...args])
  expect(code, `${line} on ${name}: ${stderr}`).toBe(0)
  return stdout
}

const write = (name: string) =>
  soon(() => run(name, 'db:query shop', 'CREATE OR REPLACE TABLE t AS SELECT 1 AS n'))

/** Makes three voters, with the primary of `shop` on a and its follower on b. */
async function setUp(flags: string): Promise<void> {
  await start(...NAMES)
  await mesh.untilAllSee(mesh.nodes)
  await run('a', 'coordination:init')
  await soon(async () => expect((await status('c')).coordination?.voters).toHaveLength(3))
  await run('a', `db:create shop${flags}`)
  await soon(() => run('b', 'db:follow shop'))
  await write('b')
  await untilClear('a', /take over/)
}

async function problems(name: string): Promise<Finding[]> {
  const { stdout } = await node(name).rdbHere(['doctor', '--json'])
  return (JSON.parse(stdout) as { findings: Finding[] }).findings.filter(
    ({ level }) => level !== 'ok',
  )
}

async function untilClear(name: string, problem: RegExp): Promise<void> {
  await soon(async () =>
    expect((await problems(name)).filter(({ text }) => problem.test(text))).toEqual([]),
  )
}

/** Runs the advice for a problem, taking hosts that are down as lost, and sees the problem end. */
async function follow(name: string, problem: RegExp): Promise<string> {
  const stepsOf = (advice: string) =>
    commandsIn(advice).filter(
      ({ args: [command = ''] }) => !/restart|doctor|reachability|status/.test(command),
    )
  const advice = await soon(async () => {
    const found = await problems(name)
    const remedy = found.find(({ text }) => problem.test(text))?.remedy ?? ''
    expect(stepsOf(remedy), JSON.stringify(found)).not.toEqual([])
    return remedy
  })
  for (const step of stepsOf(advice)) {
    const args = step.args.map((arg) => (arg.endsWith('.duckdb') ? join(mesh.folder, arg) : arg))
    await run(step.node ?? name, args.join(' '))
  }
  await untilClear(name, problem)
  return advice
}

async function untilAlert(name: string, rule: string): Promise<void> {
  await soon(async () => expect((await status(name)).alerts.map((one) => one.rule)).toContain(rule))
}

async function untilWhole(...names: string[]): Promise<void> {
  for (const name of names) {
    await soon(async () =>
      expect((await problems(name)).filter(({ level }) => level === 'fail')).toEqual([]),
    )
    await write(name)
  }
}

/** Backs nodes up, writes once more, and replaces their hosts by the backups. */
async function restore(...names: string[]): Promise<void> {
  const fileOf = (name: string): string => join(mesh.folder, `${name}.tar`)
  for (const name of names) await run(name, 'backup', fileOf(name))
  await write('a')
  await end('SIGKILL', ...names)
  for (const name of names) {
    await rm(node(name).dataDir, { recursive: true, maxRetries: 5 })
    await run(name, 'restore', fileOf(name))
  }
  await start(...names)
}

it('needs no command after reboots in any order', async () => {
  await setUp(AUTOMATIC)
  for (const [signal, stops, boots] of [
    ['SIGKILL', ['abc'], 'cba'],
    ['SIGTERM', ['a', 'b', 'c'], 'acb'],
    ['SIGTERM', ['abc'], 'bca'],
    ['SIGTERM', ['c', 'b', 'a'], 'abc'],
  ] as const) {
    for (const together of stops) await end(signal, ...together.split(''))
    const [first = '', second = '', last = ''] = boots
    await start(first, second)
    await soon(() => run(first, 'leader'))
    await start(last)
    await untilWhole(...NAMES)
    expect((await status(last)).coordination?.voters.map(({ name }) => name).sort()).toEqual(NAMES)
  }
})

it('leads back to writes and leases after a restore of all nodes', async () => {
  await setUp(AUTOMATIC)
  await restore(...NAMES)
  for (const rule of ['noLeader', 'leasesRefused', 'writesRefused']) await untilAlert('a', rule)
  expect(await follow('c', /cannot agree/)).toMatch(/loses.*On a:/)
  await follow('b', /Leases are refused/)
  await untilWhole(...NAMES)
  await run('c', 'lease:run job true')
})

it.each(['a', 'b'])('needs no command after a restore of %s alone', async (name) => {
  await setUp(AUTOMATIC)
  await restore(name)
  await untilWhole(...NAMES)
  await run(name, 'lease:run job true')
})

it('leads back to writes after the loss of most hosts', async () => {
  await setUp(' --sync 1')
  await end('SIGKILL', 'a', 'c')
  await follow('b', /cannot agree/)
  await follow('b', /quorum lost: 1 of 3/)
  await follow('b', /has no primary/)
  await untilWhole('b')
})

it('leads back to writes that wait for a follower, and removes its stopped voter', async () => {
  await setUp(`${AUTOMATIC} --without-follower block`)
  await end('SIGTERM', 'b')
  await untilAlert('a', 'writesRefused')
  expect(await follow('a', /takes no writes/)).toContain('lose')
  await follow('c', /lacks the vote of b/)
  expect(await run('c', 'members --json')).not.toContain('"left"')
  await untilWhole('a', 'c')
})

it('leads back to writes after a primary without takeover was stopped for good', async () => {
  await setUp('')
  await end('SIGTERM', 'a')
  await untilAlert('b', 'noPrimary')
  expect(await follow('b', /has no primary/)).toContain('loses')
  await untilWhole('b', 'c')
})
