/** The priority of a node and of its children, as the kernel reports it. */
import { readdirSync, readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { spawnSync } from 'node:child_process'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { TestMesh, until } from '../../support/processes/nodes.ts'

const mayRaise =
  getPriority() === 0 && spawnSync('nice', ['-n', '-10', 'nice']).stdout.toString() === '-10\n'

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
