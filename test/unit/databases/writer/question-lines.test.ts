import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { answerLines, QuestionLines } from '../../../../src/databases/writer/question-lines.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { memoryStreamPair } from '../../../support/memory-byte-stream.ts'

async function connected() {
  const clock = new VirtualClock()
  const answers = new Map<string, (text: string) => void>()
  const streams: Array<ReturnType<typeof memoryStreamPair>> = []
  const open = (peerId: string) => {
    if (peerId === 'old') return Promise.reject(new MeshError('ERR_PEER_UNREACHABLE', 'no'))
    const pair = memoryStreamPair()
    streams.push(pair)
    answerLines(
      pair.b,
      (question) =>
        new Promise((resolve) =>
          answers.set(question, (text) => resolve({ database: 'shop', text })),
        ),
    )
    return Promise.resolve(pair.a)
  }
  const lines = new QuestionLines({ open, timeoutMs: 1_000, clock, log: silentLog })
  for (const peerId of ['b', 'old']) lines.prepare(peerId)
  await settle()
  return { lines, answers, streams, clock }
}

it('gives each question its own answer, in any order', async () => {
  const { lines, answers } = await connected()
  const asked = ['shop one', 'shop two'].map((question) => lines.ask('b', 'shop', question))
  await settle()
  answers.get('shop two')?.('second answer')
  answers.get('shop one')?.('')
  expect(await Promise.all(asked.filter((one) => one !== null))).toEqual([
    { answer: '' },
    { answer: 'second answer' },
  ])
  expect(lines.ask('old', 'shop', 'shop one')).toBeNull()
})

it('closes a line that is late, frees the other questions, and opens another later', async () => {
  const { lines, streams, clock } = await connected()
  const first = lines.ask('b', 'shop', 'one')
  await clock.pass(600)
  const second = lines.ask('b', 'shop', 'two')
  await clock.pass(400)
  expect([await first, await second, lines.ask('b', 'shop', 'three')]).toEqual([
    'late',
    'closed',
    null,
  ])
  for (const waitMs of [0, 2_000]) {
    await clock.pass(waitMs)
    lines.prepare('b')
  }
  expect(streams).toHaveLength(2)
})

it.each(['malformed\n', 'x'.repeat(5_000), '1 open\n'.repeat(4_097)])(
  'closes a line on which a peer sends bad input %#',
  async (text) => {
    const { lines, streams } = await connected()
    streams[0]?.a.send(Buffer.from(text))
    await settle()
    expect(lines.ask('b', 'shop', 'one')).toBeNull()
  },
)
