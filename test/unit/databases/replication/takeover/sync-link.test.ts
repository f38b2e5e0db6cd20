import { expect, it } from 'vitest'
import { answerOn } from '../../../../../src/databases/replication/takeover/sync-link.ts'
import { encodeHead } from '../../../../../src/databases/replication/wire/messages.ts'
import { until } from '../../../../support/clock.ts'
import { memoryStreamPair } from '../../../../support/memory-byte-stream.ts'

function framed(frame: Uint8Array): Buffer {
  const length = Buffer.alloc(4)
  length.writeUInt32BE(frame.length)
  return Buffer.concat([length, frame])
}
const poll = framed(encodeHead({ type: 'poll', database: 'd' }))

it.each([
  ['an empty frame', framed(Buffer.alloc(0))],
  ['bytes that are no message', framed(Buffer.from('garbage!'))],
  ['a question without its fields', framed(encodeHead({ type: 'log', database: 'd' }))],
  ['a question before the last answer', Buffer.concat([poll, poll])],
  ['an oversized frame', Buffer.from('ffffffff', 'hex')],
])('counts %s, and ends the stream', async (_, bytes) => {
  const { a, b } = memoryStreamPair()
  const counts = { dropped: 0, ended: 0 }
  answerOn(b, {
    answer: () => Promise.reject(new Error('it has no copy')),
    onDropped: () => counts.dropped++,
    onEnded: () => counts.ended++,
  })
  a.send(bytes)
  await until('the end of the stream', () => counts.ended > 0)
  expect(counts.dropped).toBe(1)
})
