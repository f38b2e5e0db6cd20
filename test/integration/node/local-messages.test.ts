/** Messages of programs that are clients of one node. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Client, connect, createNode, type OperatedNode } from '../../../src/index.ts'
import { until } from '../../support/processes/nodes.ts'

let folder: string
let node: OperatedNode
let asking: Client
let handling: Client
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-messages-'))
  node = await createNode({
    name: 'only',
    dataDir: folder,
    listen: '127.0.0.1:0',
    tables: { write: 'off' },
  })
  asking = await connect({ dataDir: folder })
  handling = await connect({ dataDir: folder })
})
afterAll(async () => {
  await Promise.all([asking.close(), handling.close()])
  await node.stop('the test is over')
  await rm(folder, { recursive: true })
})

it('reach the handler of another program, and bring its reply or error back', async () => {
  const stop = await handling.messages.handle<number>('half', ({ body, priority }) => {
    if (body % 2 !== 0) throw Object.assign(new Error(`${body} is odd`), { code: 'ODD' })
    return { half: body / 2, priority }
  })
  expect(await asking.messages.request('only', 'half', 8, { priority: 'low' })).toEqual({
    half: 4,
    priority: 'low',
  })
  await expect(asking.messages.send('only', 'half', 3)).rejects.toMatchObject({
    code: 'ERR_HANDLER_FAILED',
    message: 'the handler of half at only failed: 3 is odd',
    details: { code: 'ODD', handled: 'maybe' },
  })
  await expect(asking.messages.handle('half', () => undefined)).rejects.toThrow('already')
  await expect(asking.messages.send('other', 'half')).rejects.toMatchObject({
    code: 'ERR_MEMBER_UNKNOWN',
  })
  await expect(
    asking.messages.send('only', 'half', 2, { priority: 'urgent' as 'low' }),
  ).rejects.toThrow('it takes critical, high, normal, low')
  await stop()
  const again = await asking.messages.handle('half', () => 'mine')
  expect(await node.messages.request('only', 'half')).toBe('mine')
  await again()
})

it('are cancelled up to the handler, and fail when its program ends', async () => {
  const signals: AbortSignal[] = []
  await handling.messages.handle('hang', ({ signal }) => {
    signals.push(signal)
    return new Promise(() => undefined)
  })
  const aborter = new AbortController()
  const cancelled = expect(
    asking.messages.request('only', 'hang', null, { signal: aborter.signal }),
  ).rejects.toMatchObject({ code: 'ERR_MESSAGE_CANCELLED' })
  await until('the handler to run', () => signals.length === 1)
  aborter.abort()
  await cancelled
  await until('the handler to know', () => signals[0]?.aborted)
  const lost = expect(asking.messages.request('only', 'hang')).rejects.toThrow(
    'the program ended before it had handled the message',
  )
  await until('the handler to run again', () => signals.length === 2)
  await handling.close()
  await lost
})
