import { afterEach, describe, expect, it, vi } from 'vitest'
import { LocalMessages } from '../../../src/mesh/messages/client-messages.ts'
import type {
  MessageHandler,
  NodeMessages,
  ReceivedMessage,
} from '../../../src/mesh/messages/types.ts'
import type { ByteStream } from '../../../src/base/streams/streams.ts'
import { serveProgram } from '../../../src/mesh/messages/local-programs.ts'
import { memoryStreamPair } from '../../support/memory-byte-stream.ts'

/** A fake node that can end and return, and whose other programs may have handlers. */
class LocalNode {
  readonly handlers = new Map<string, MessageHandler<never>>()
  readonly sent: string[] = []
  #stream: ByteStream | null = null

  readonly connect = (): Promise<ByteStream> => {
    const { a, b } = memoryStreamPair()
    this.#stream = b
    serveProgram(b, this.#messages)
    return Promise.resolve(a)
  }

  end(): void {
    this.#stream?.abort(new Error('the node ended'))
  }

  readonly #messages: NodeMessages = {
    send: (_to, type) => Promise.resolve(void this.sent.push(type)),
    request: () => Promise.reject(new Error('not used')),
    broadcast: () => Promise.resolve([]),
    handle: (type, handler) => {
      if (this.handlers.has(type)) throw new Error(`${type} already has a handler`)
      this.handlers.set(type, handler)
      return () => this.handlers.delete(type)
    },
  }
}

const opened: LocalMessages[] = []
afterEach(async () => {
  await Promise.all(opened.splice(0).map((messages) => messages.close()))
})

function program(): { readonly node: LocalNode; readonly messages: LocalMessages } {
  const node = new LocalNode()
  const messages = new LocalMessages(node.connect)
  opened.push(messages)
  return { node, messages }
}

describe('messages of a program that is a client of the local node', () => {
  it('reach its handlers after a restart, also if another program has taken one type', async () => {
    const { node, messages } = program()
    await messages.handle('first', () => undefined)
    await messages.handle('second', () => undefined)
    node.end()
    await vi.waitFor(() => expect(node.handlers.size).toBe(0))
    node.handlers.set('first', () => undefined)
    await vi.waitFor(() => expect(node.handlers.has('second')).toBe(true))
    node.handlers.delete('first')
    await vi.waitFor(() => expect(node.handlers.has('first')).toBe(true))
  })

  it('are not sent when they are cancelled already', async () => {
    const { node, messages } = program()
    await messages.send('two', 'one')
    await expect(
      messages.send('two', 'late', null, { signal: AbortSignal.abort() }),
    ).rejects.toMatchObject({ code: 'ERR_MESSAGE_CANCELLED', details: { handled: 'no' } })
    expect(node.sent).toEqual(['one'])
  })

  it('tell the sender of an error whose text is long', async () => {
    const { node, messages } = program()
    await messages.handle('job', () => {
      throw new Error('e'.repeat(3_000_000))
    })
    const message = {
      type: 'job',
      body: null,
      from: { peerId: 'a', name: 'A' },
      priority: 'normal',
      signal: new AbortController().signal,
    } satisfies ReceivedMessage as ReceivedMessage<never>
    await expect(node.handlers.get('job')?.(message)).rejects.toThrow(/^e{4096}$/)
    expect(node.handlers.size).toBe(1)
  })
})
