import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { MessageReader, readError } from '../../../../src/postgres-protocol/wire/message-reader.ts'
import {
  MESSAGE_HEAD_BYTES,
  MessageSplitter,
} from '../../../../src/postgres-protocol/wire/message-splitter.ts'
import {
  ClientMessages,
  ProtocolViolation,
} from '../../../../src/postgres-protocol/wire/client-messages.ts'
import { runsOf } from '../../../support/sweeps.ts'

const RUNS = { seed: 1, numRuns: runsOf(300) }

function head(type: string, length: number): Buffer {
  const bytes = Buffer.alloc(MESSAGE_HEAD_BYTES, type)
  bytes.writeInt32BE(length, 1)
  return bytes
}

const anyMessages = fc.array(
  fc
    .tuple(fc.constantFrom('D', 'D', 'C', 'Z'), fc.uint8Array({ maxLength: 300, size: 'medium' }))
    .map(([type, body]) => Buffer.concat([head(type, 4 + body.length), body])),
)
const anySizes = fc.array(
  fc.oneof(fc.integer({ min: 1, max: 6 }), fc.integer({ min: 1, max: 400 })),
  {
    minLength: 1,
  },
)

/** Cuts the messages into chunks of the sizes, which repeat. */
function cut(messages: readonly Buffer[], sizes: readonly number[]): Buffer[] {
  const stream = Buffer.concat(messages)
  const chunks: Buffer[] = []
  for (let at = 0; at < stream.length;) {
    const end = at + (sizes[chunks.length % sizes.length] ?? 1)
    chunks.push(stream.subarray(at, end))
    at = end
  }
  return chunks
}

/** Returns copies of the messages. Incomplete ones of `streamedType` are collected in pieces. */
function split(chunks: readonly Buffer[], streamedType = ''): Buffer[] {
  const splitter = new MessageSplitter({ isMemoryReused: true })
  const messages: Buffer[] = []
  for (const chunk of chunks) {
    const bytes = splitter.join(chunk)
    let at = splitter.passedBytes
    if (at > 0) messages.push(Buffer.concat([...messages.splice(-1), bytes.subarray(0, at)]))
    let end = splitter.endOf(bytes, at)
    for (; end <= bytes.length; at = end, end = splitter.endOf(bytes, at))
      messages.push(Buffer.from(bytes.subarray(at, end)))
    if (bytes.length - at >= MESSAGE_HEAD_BYTES && bytes[at] === streamedType.charCodeAt(0)) {
      messages.push(Buffer.from(bytes.subarray(at)))
      splitter.stream(bytes, end)
    } else splitter.hold(bytes, at, end)
    chunk.fill(0xee)
  }
  expect(splitter.heldBytes).toBe(0)
  return messages
}

describe('any cutting of a stream', () => {
  it.each([
    ['held', ''],
    ['streamed', 'D'],
  ])('gives the same messages when incomplete rows are %s', (_, streamedType) => {
    const property = fc.property(anyMessages, anySizes, (messages, sizes) => {
      expect(split(cut(messages, sizes), streamedType)).toEqual(messages)
    })
    fc.assert(property, RUNS)
  })

  it("gives the same messages and number of rows to the reader of a server's answers", () => {
    const property = fc.property(anyMessages, anySizes, (messages, sizes) => {
      const reader = new MessageReader()
      const read: Buffer[] = []
      let rowCount = 0
      for (const chunk of cut(messages, sizes))
        reader.push(chunk, {
          handleRows: (rows, count) => {
            read.push(rows)
            rowCount += count
          },
          handleMessage: (type, body) => read.push(head(type, 4 + body.length), body),
        })
      expect(Buffer.concat(read)).toEqual(Buffer.concat(messages))
      expect(rowCount).toBe(messages.filter(([type]) => type === 'D'.charCodeAt(0)).length)
    })
    fc.assert(property, RUNS)
  })

  it("gives only whole messages to the reader of a client's requests", () => {
    const property = fc.property(anyMessages, anySizes, (messages, sizes) => {
      const reader = new ClientMessages(1_000)
      const pieces = cut(messages, sizes).flatMap((chunk) => reader.push(chunk) ?? [])
      expect(pieces.flatMap((piece) => split([Buffer.from(piece)]))).toEqual(messages)
    })
    fc.assert(property, RUNS)
  })

  it('is refused at a length that is too small', () => {
    const property = fc.property(
      anyMessages,
      anySizes,
      fc.integer({ max: 3 }),
      (messages, sizes, length) => {
        expect(() => split(cut([...messages, head('D', length)], sizes), 'D')).toThrow(
          'without an end',
        )
      },
    )
    fc.assert(property, RUNS)
  })

  it('is refused at a length above the limit, before the body arrives', () => {
    const property = fc.property(
      anyMessages,
      anySizes,
      fc.integer({ min: 1_001 }),
      (messages, sizes, length) => {
        const reader = new ClientMessages(1_000)
        const chunks = cut([...messages, head('Q', length)], sizes)
        expect(() => chunks.map((chunk) => reader.push(chunk))).toThrow(ProtocolViolation)
      },
    )
    fc.assert(property, RUNS)
  })
})

describe('the message splitter', () => {
  it('does not copy a chunk when it holds nothing', () => {
    const chunk = head('Z', 4)
    expect(new MessageSplitter({ isMemoryReused: true }).join(chunk)).toBe(chunk)
  })

  it('forgets held and streamed messages on a reset', () => {
    const [held, streamed] = [new MessageSplitter(), new MessageSplitter()]
    held.hold(head('D', 100), 0, 101)
    streamed.stream(head('D', 100), 101)
    for (const splitter of [held, streamed]) {
      splitter.reset()
      expect(splitter.join(head('Z', 4))).toEqual(head('Z', 4))
      expect(splitter.passedBytes).toBe(0)
    }
  })
})

describe("a server's error", () => {
  it('is read up to a field without an end', () => {
    expect(readError(Buffer.from('C42601\0Mcut off'))).toMatchObject({ code: '42601', message: '' })
  })
})
