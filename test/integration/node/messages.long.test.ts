/**
 * Sends messages from a node in this process to a node in another one, whose clients handle them.
 */
import { copyFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client/connect.ts'
import type { Client } from '../../../src/client/types.ts'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let sender: OperatedNode
let receiver: NodeProcess
let program: Client
const seen: unknown[] = []
const mebibyteOf = (value: number): Uint8Array => new Uint8Array(1 << 20).fill(value)

beforeAll(async () => {
  mesh = await TestMesh.create()
  receiver = await mesh.start('receiver')
  const { tcpMultiaddrs } = await receiver.ready()
  const dataDir = join(mesh.folder, 'sender')
  await mkdir(dataDir, { mode: 0o700 })
  await copyFile(join(mesh.folder, 'key', 'keyring'), join(dataDir, 'keyring'))
  sender = await createNode({
    name: 'sender',
    dataDir,
    listen: '127.0.0.1:0',
    seeds: tcpMultiaddrs.slice(0, 1),
    tables: { write: 'off' },
  })
  program = await connect({ dataDir: receiver.dataDir })
  await program.messages.handle('note', ({ body }) => void seen.push(body))
  await program.messages.handle<Uint8Array>('large', ({ body }) => void seen.push(body[0]))
  await program.messages.handle('echo', ({ body, from }) => ({ body, from: from.name }))
  await program.messages.handle('hang', () => new Promise(() => undefined))
  await until('the members to meet', () =>
    sender.members.list().some(({ name, state }) => name === 'receiver' && state === 'alive'),
  )
})
afterAll(async () => {
  await program.close()
  await sender.stop('the test is over')
  await mesh.stop()
})

describe('messages between processes', () => {
  it('go there and back, both ways, through clients', async () => {
    expect(await sender.messages.request('receiver', 'echo', { a: [1] })).toEqual({
      body: { a: [1] },
      from: 'sender',
    })
    const stop = sender.messages.handle('size', ({ body }) => (body as Uint8Array).length)
    expect(await program.messages.request('sender', 'size', new Uint8Array(1_000_000))).toBe(1e6)
    stop()
    await expect(program.messages.send('sender', 'size')).rejects.toMatchObject({
      code: 'ERR_NO_HANDLER',
      details: { handled: 'no' },
    })
    expect(await program.messages.broadcast('note', 'all')).toMatchObject([
      { name: 'receiver', error: null },
      { name: 'sender', error: { code: 'ERR_NO_HANDLER' } },
    ])
  })

  it('overtake a slow handler only with a higher priority', async () => {
    const work = Promise.withResolvers<void>()
    const order: unknown[] = []
    const stop = await program.messages.handle('work', async ({ body }) => {
      order.push(body)
      if (body === 'slow') await work.promise
    })
    const normal = ['slow', 'later'].map((body) => sender.messages.send('receiver', 'work', body))
    await until('the slow one to begin', () => order.length === 1)
    await sender.messages.send('receiver', 'work', 'urgent', { priority: 'critical' })
    expect(order).toEqual(['slow', 'urgent'])
    work.resolve()
    await Promise.all(normal)
    expect(order).toEqual(['slow', 'urgent', 'later'])
    await stop()
  })

  it('fill a queue with a bound while the receiver is suspended, and keep their order', async () => {
    seen.length = 0
    receiver.child.kill('SIGSTOP')
    const large = (i: number) => sender.messages.send('receiver', 'large', mebibyteOf(i))
    const sending = Array.from({ length: 16 }, (_, i) => large(i))
    await expect(large(16)).rejects.toMatchObject({
      code: 'ERR_OVERLOADED',
      details: { handled: 'no' },
    })
    receiver.child.kill('SIGCONT')
    await Promise.all(sending)
    expect(seen).toEqual(Array.from({ length: 16 }, (_, i) => i))
  })

  it('fail when the receiver is killed, and reach it if it returns in time', async () => {
    seen.length = 0
    const hanging = expect(
      sender.messages.request('receiver', 'hang', undefined, { timeoutMs: 60_000 }),
    ).rejects.toMatchObject({ code: 'ERR_MESSAGE_UNCONFIRMED', details: { handled: 'maybe' } })
    // The answer proves that the request before it has begun.
    await sender.messages.request('receiver', 'echo')
    receiver.child.kill('SIGKILL')
    await receiver.exited
    const sending = sender.messages.send('receiver', 'note', 'after the restart')
    receiver = await mesh.start('receiver', { seeds: sender.tcpMultiaddrs.slice(0, 1) })
    await sending
    await hanging
    expect(seen).toEqual(['after the restart'])
  })
})
