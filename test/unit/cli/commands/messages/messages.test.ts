import { describe, expect, it } from 'vitest'
import type {
  BroadcastResult,
  ClientMessages,
  MessageHandler,
  ReceivedMessage,
} from '../../../../../src/mesh/messages/types.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import { FakeProcess } from '../../fake-context.ts'

const received = (type: string, body: unknown): ReceivedMessage<never> => ({
  type,
  body: body as never,
  from: { peerId: '12D3two', name: 'two' },
  priority: 'high',
  signal: new AbortController().signal,
})

/** Creates messages that answer and record every call, and deliver two messages to a handler. */
function fakeMessages(changes: Partial<ClientMessages> = {}) {
  const calls: unknown[] = []
  const answers: unknown[] = []
  const messages: ClientMessages = {
    send: (to, type, body, options) => {
      calls.push([to, type, body, options?.priority])
      return Promise.resolve()
    },
    request: <Reply>(to: string, type: string, body?: unknown, options = {}) => {
      calls.push([to, type, body, options])
      return Promise.resolve({ answer: 42 } as Reply)
    },
    broadcast: (type, body) => {
      calls.push([type, body])
      const result: BroadcastResult = { peerId: '12D3one', name: 'one', error: null }
      const error = new MeshError('ERR_NO_HANDLER', 'two has no handler')
      return Promise.resolve([result, { peerId: '12D3two', name: 'two', error }])
    },
    handle: async <Body>(type: string, handler: MessageHandler<Body>) => {
      for (const body of ['first', { second: 2 }, new Uint8Array([1, 255])]) {
        const message = received(type, body)
        answers.push(await Promise.resolve(handler(message)).catch(String))
      }
      return () => Promise.resolve()
    },
    ...changes,
  }
  return { messages, calls, answers }
}

describe('rdb message', () => {
  it('sends stdin that is not UTF-8 as bytes', async () => {
    const { messages, calls } = fakeMessages()
    const stdin = Buffer.from([0xff, 0xfe, 0, 0x61])
    await new FakeProcess({ messages, stdin }).run(
      'message:send',
      'two',
      'job',
      '-',
      '--data-dir',
      'd',
    )
    expect(calls).toEqual([['two', 'job', stdin, 'normal']])
  })

  it.each([
    ['{"id": 12345678901234567890}', 2],
    ['[1e999]', 2],
    ['[9007199254740992, 0.10, 1e30, "12345678901234567890"]', 0],
  ])('refuses JSON only if a number would change: %s', async (body, code) => {
    const { messages, calls } = fakeMessages()
    const result = await new FakeProcess({ messages }).run(
      'message:send',
      'two',
      'job',
      body,
      '--data-dir',
      'd',
    )
    expect([result.code, calls.length]).toEqual([code, code === 0 ? 1 : 0])
    expect(result.stderr.includes('--text')).toBe(code !== 0)
  })

  it('sends texts, JSON and stdin', async () => {
    const { messages, calls } = fakeMessages()
    const rdb = async (...args: string[]) =>
      await new FakeProcess({ messages, stdin: '[1]' }).run(...args, '--data-dir', 'd')
    expect(await rdb('message', 'send', 'two', 'job', 'now')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^two has handled job in .*\.\n$/) as string,
    })
    await rdb('message:send', 'two', 'job', '{"id": 7}', '--priority', 'critical')
    await rdb('message:send', 'two', 'job', '{"id": 7}', '--text')
    await rdb('message:send', 'two', 'job', '-')
    await rdb('message:send', 'two', 'job', '{no json')
    await rdb('message:send', 'two', 'job', '-- urgent')
    const last = await rdb('message:send', 'two', 'job', '--json')
    expect(JSON.parse(last.stdout)).toMatchObject({ to: 'two', type: 'job' })
    expect(calls).toEqual([
      ['two', 'job', 'now', 'normal'],
      ['two', 'job', { id: 7 }, 'critical'],
      ['two', 'job', '{"id": 7}', 'normal'],
      ['two', 'job', [1], 'normal'],
      ['two', 'job', '{no json', 'normal'],
      ['two', 'job', '-- urgent', 'normal'],
      ['two', 'job', undefined, 'normal'],
    ])
    expect((await rdb('message:send', 'two', 'job', '--priority', 'urgent')).code).toBe(2)
  })

  it('prints the reply of a request', async () => {
    const { messages, calls } = fakeMessages()
    const rdb = async (...args: string[]) =>
      await new FakeProcess({ messages }).run('message:request', 'two', 'size', ...args)
    expect(await rdb('--timeout', '2s')).toMatchObject({ code: 0, stdout: '{"answer":42}\n' })
    expect((await rdb('--json')).stdout).toBe('{"reply":{"answer":42}}\n')
    expect(calls[0]).toMatchObject(['two', 'size', undefined, { timeoutMs: 2_000 }])
  })

  it('prints the outcome of a broadcast, and fails if a member has not handled it', async () => {
    const { messages } = fakeMessages()
    const rdb = async (...args: string[]) =>
      await new FakeProcess({ messages }).run('message:broadcast', 'news', ...args)
    const { code, stdout } = await rdb()
    expect(code).toBe(3)
    expect(stdout).toMatch(/one +│ handled/)
    expect(stdout).toMatch(/two +│ two has no handler \(ERR_NO_HANDLER\)/)
    expect(JSON.parse((await rdb('--json')).stdout)).toMatchObject([
      { name: 'one', error: null },
      { name: 'two', error: { code: 'ERR_NO_HANDLER' } },
    ])
  })

  it('prints the messages that it listens to, up to a number', async () => {
    const { messages } = fakeMessages()
    const rdb = async (...args: string[]) =>
      await new FakeProcess({ messages }).run('message:listen', 'news', '--count', '3', ...args)
    expect(await rdb()).toMatchObject({
      code: 0,
      stdout: 'two: first\ntwo: {"second":2}\ntwo: \\x01ff\n',
    })
    expect((await rdb('--json')).stdout.split('\n')[1]).toBe(
      '{"type":"news","from":{"peerId":"12D3two","name":"two"},"priority":"high","body":{"second":2}}',
    )
    expect((await rdb('--count', '0')).stderr).toContain('--count "0" is not a whole number')
  })

  it('runs a command for each message, whose output is the reply', async () => {
    const { messages, answers } = fakeMessages()
    const listen = async (script: string) =>
      await new FakeProcess({ messages, env: { PATH: process.env['PATH'] ?? '' } }).run(
        ...['message:listen', 'news', '--count', '3', '--', 'sh', '-c', script],
      )
    await listen('echo "$REEDBASE_MESSAGE_TYPE of $REEDBASE_MESSAGE_FROM: $(cat)"')
    expect(answers.slice(0, 2)).toEqual(['news of two: first', 'news of two: {"second":2}'])
    await listen('exit 3')
    expect(answers.at(-1)).toBe('Error: sh ended with 3')
  })
})
