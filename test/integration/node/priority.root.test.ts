/** The priority of a node and of its children, as the kernel reports it. */
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { join } from 'node:path'
import { spawn, spawnSync } from 'node:child_process'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { isInCpuGroup } from '../../../src/base/process/cgroup.ts'
import { readNumberFile } from '../../../src/base/process/pseudo-file.ts'
import { startRdb, TestMesh, until } from '../../support/processes/nodes.ts'

const mayRaise =
  getPriority() === 0 && spawnSync('nice', ['-n', '-10', 'nice']).stdout.toString() === '-10\n'
const hasAutogroup =
  readNumberFile('/proc/sys/kernel/sched_autogroup_enabled') === 1 && !isInCpuGroup()

let mesh: TestMesh
beforeEach(async () => {
  mesh = await TestMesh.create()
})
afterEach(() => mesh.stop())

const threadsOf = (pid: number) => readdirSync(`/proc/${pid}/task`).map(Number)
const nicesOf = (pid: number) => [...new Set(threadsOf(pid).map(getPriority))]
const childrenOf = (pid: number) =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)

it.runIf(mayRaise)('a node comes before its engines, also after a restart', async () => {
  const node = await mesh.start('one')
  const { pid } = await node.ready()
  for (const life of ['first', 'second']) {
    await until(`the priority of its ${life} life`, () => nicesOf(pid).join() === '-10')
    for (const child of childrenOf(pid)) process.kill(child, 'SIGKILL')
    await until('an answer of a new engine', async () => {
      const { code } = await node.rdb(['db:query', 'numbers', 'SELECT * FROM primes'])
      return code === 0
    })
    expect(childrenOf(pid).map(nicesOf)).toContainEqual([0])
    expect(childrenOf(pid).flatMap(nicesOf)).not.toContain(-10)
    if (life === 'first') expect(await node.rdb(['restart'])).toMatchObject({ code: 0 })
  }
})

it.runIf(mayRaise)('--normal-priority switches that off', async () => {
  const node = await mesh.start('one', { args: ['--normal-priority'] })
  const { pid } = await node.ready()
  expect(await node.rdb(['db:query', 'numbers', 'SELECT 1'])).toMatchObject({ code: 0 })
  expect(nicesOf(pid)).toEqual([0])
})

const sessionNiceOf = (pid: number) =>
  Number(readFileSync(`/proc/${pid}/autogroup`, 'utf8').split(' ').at(-1))

/** Runs a node with one engine through a command such as `nice`, which replaces itself. */
async function withNode(
  [command = '', ...args]: readonly string[],
  check: (pid: number, rdb: (...args: string[]) => Promise<unknown>) => Promise<void> | void,
): Promise<void> {
  const [dataDir, sales] = [join(mesh.folder, 'own'), join(mesh.folder, 'sales')]
  mkdirSync(sales)
  writeFileSync(join(sales, 'orders.csv'), 'amount\n7\n')
  const start = ['start', sales, '--data-dir', dataDir, '--listen=127.0.0.1:0']
  const ports = ['--http-listen=off', '--postgres-listen=off']
  const node = spawn(command, [...args, process.execPath, 'bin/rdb.js', ...start, ...ports], {
    stdio: 'ignore',
  })
  const ended = once(node, 'exit')
  const rdb = async (...line: string[]) =>
    (await startRdb([...line, '--data-dir', dataDir]).ended).code
  try {
    await until('an answer', async () => (await rdb('db:query', 'sales', 'FROM orders')) === 0)
    await check(node.pid!, rdb)
  } finally {
    node.kill()
    await ended
  }
}

const withoutRight = ['prlimit', '--nice=0:0', 'setpriv', '--bounding-set', '-sys_nice']

it.runIf(mayRaise).each([
  { how: 'without the right', command: withoutRight, node: 0, engine: 2 },
  {
    how: 'without the right in its own session',
    command: ['setsid', ...withoutRight],
    node: 0,
    engine: hasAutogroup ? 5 : 2,
  },
  { how: 'with a negative nice value', command: ['nice', '-n', '-5'], node: -5, engine: 0 },
])('a node that starts $how comes before its engines', async ({ command, node, engine }) => {
  await withNode(command, (pid) => {
    expect(nicesOf(pid)).toEqual([node])
    expect(childrenOf(pid).map(getPriority)).toContain(engine)
  })
})

it.runIf(mayRaise)('a node raises its own session, but not that of its engines', async () => {
  await withNode(['setsid'], async (pid, rdb) => {
    await until('the priority', () => getPriority(pid) === -10)
    if (!hasAutogroup) return
    await until('the priority of the session', () => sessionNiceOf(pid) === -10)
    expect(new Set(childrenOf(pid).map(sessionNiceOf))).toEqual(new Set([0]))
    expect(await rdb('restart', '--normal-priority')).toBe(0)
    expect([getPriority(pid), sessionNiceOf(pid)]).toEqual([0, 0])
  })
})
