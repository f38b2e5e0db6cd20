/** A program restarts, removes and reconfigures members, as an operator does. */
import { copyFile, mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createNode, type MeshNode } from '../../../src/index.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let nodes: NodeProcess[]
let program: MeshNode

beforeAll(async () => {
  mesh = await TestMesh.create()
  nodes = await mesh.startAll(['one', 'two', 'three'])
  const dataDir = join(mesh.folder, 'program')
  await mkdir(dataDir, { mode: 0o700 })
  await copyFile(join(mesh.folder, 'key/keyring'), join(dataDir, 'keyring'))
  program = await createNode({
    ...{ name: 'program', dataDir, listen: '127.0.0.1:0' },
    seeds: (await nodes[0]!.ready()).tcpMultiaddrs.slice(0, 1),
    databases: { numbers: join(mesh.folder, 'one/numbers') },
  })
})
afterAll(async () => {
  await program.stop('the test has ended')
  await mesh.stop()
})

it('changes the strategy of a database, and back', async () => {
  const strategy = async () =>
    (await program.explain('SELECT 1', { database: 'numbers', route: 'prefer-remote' })).strategy
  await program.setStrategy('numbers', 'round-robin')
  expect(await strategy()).toBe('round-robin')
  await expect(program.setStrategy('numbers', 'luck')).rejects.toMatchObject({
    code: 'ERR_OPTION_INVALID',
  })
  await program.setStrategy('numbers', null)
  expect(await strategy()).toBe('nearest')
})

it('removes a member only once it has failed', async () => {
  await expect(program.members.remove('three')).rejects.toMatchObject({ code: 'ERR_MEMBER_ALIVE' })
  nodes[2]!.child.kill('SIGKILL')
  const stateOf = () => program.members.list().find(({ record }) => record.name === 'three')?.state
  await until('three to fail', () => stateOf() === 'failed')
  expect(await program.members.remove('three')).toMatchObject({ name: 'three', wasGone: false })
  expect(stateOf()).toBeUndefined()
})

it('restarts the other nodes in turn', async () => {
  await expect(program.restarts.start({ pauseMs: -1 })).rejects.toThrow('between two restarts')
  expect((await nodes[0]!.rdb(['coordination:init'])).code).toBe(0)
  const starts = () =>
    Promise.all(
      nodes.slice(0, 2).map(({ dataDir }) => readFile(join(dataDir, 'node.json'), 'utf8')),
    )
  const before = await starts()
  await until('the restart to begin', () =>
    program.restarts.start({ pauseMs: 0 }).catch(() => null),
  )
  const last = await until(
    'the restart to end',
    async () => {
      const view = await program.restarts.status().catch(() => null)
      return view?.outcome === 'running' ? null : view
    },
    240_000,
  )
  expect([last.outcome, last.nodes.map(({ name }) => name).sort()]).toEqual([
    'done',
    ['one', 'two'],
  ])
  for (const [index, text] of (await starts()).entries()) expect(text).not.toBe(before[index])
  await expect(program.restarts.cancel()).rejects.toMatchObject({ code: 'ERR_CANNOT_RESTART' })
})

it.each(['60', '500ms', '2m', '5'])('takes --interval %s by itself', async (interval) => {
  const { code, stderr } = await nodes[0]!.rdb([
    'db:routing:config',
    'numbers',
    '--interval',
    interval,
  ])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
})
