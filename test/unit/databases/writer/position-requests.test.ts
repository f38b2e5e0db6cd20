import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { PositionRequests } from '../../../../src/databases/writer/position-requests.ts'
import { silentLog } from '../../../support/log.ts'

const POSITION = '7/1/0/10'

/** `failure` is the error of every message. */
function open(failure: MeshError | null) {
  const ways: string[] = []
  const time = { nowMs: 0 }
  const answer = (way: string, error: MeshError | null): Promise<Uint8Array> => {
    ways.push(way)
    return error === null ? Promise.resolve(Buffer.from(POSITION)) : Promise.reject(error)
  }
  const requests = new PositionRequests({
    mesh: { connectedPeers: () => ['peer'], request: () => answer('stream', null) },
    messages: { request: () => answer('message', failure) },
    nameOf: (peerId) => peerId,
    clock: { nowMs: () => time.nowMs, wallMs: () => 0, setTimer: () => ({ cancel: () => 0 }) },
    log: silentLog,
  })
  return { ways, time, ask: () => requests.askCommitted('peer', 'shop') }
}

describe('a question about a position', () => {
  it('is a message', async () => {
    const { ways, ask } = open(null)
    expect(await ask()).toBe(POSITION)
    expect(ways).toEqual(['message'])
  })

  it('takes a stream to a node without the handler, and tries a message again later', async () => {
    const details = { handled: 'no' }
    const { ways, time, ask } = open(new MeshError('ERR_NO_HANDLER', 'old', { details }))
    expect([await ask(), await ask()]).toEqual([POSITION, POSITION])
    time.nowMs = 60_000
    await ask()
    expect(ways).toEqual(['message', 'stream', 'stream', 'message', 'stream'])
  })

  it('has no answer after a timeout, and the next one takes a stream', async () => {
    const details = { handled: 'maybe' }
    const { ways, ask } = open(new MeshError('ERR_MESSAGE_UNCONFIRMED', 'late', { details }))
    expect([await ask(), await ask()]).toEqual([null, POSITION])
    expect(ways).toEqual(['message', 'stream'])
  })
})

it.each([
  [POSITION, 1, true],
  ['-', 1, true],
  ['', 1, true],
  ['overdue', 1, false],
  [null, 1, true],
  [null, 1_000, false],
])('the response %j after %i ms is a sign of life: %s', async (response, afterMs, isAlive) => {
  let nowMs = 0
  const request = (): Promise<Uint8Array> => {
    nowMs += afterMs
    return response === null
      ? Promise.reject(new Error('no response'))
      : Promise.resolve(Buffer.from(response))
  }
  const requests = new PositionRequests({
    mesh: { connectedPeers: () => ['peer'], request },
    messages: { request },
    nameOf: (peerId) => peerId,
    clock: { nowMs: () => nowMs, wallMs: () => 0, setTimer: () => ({ cancel: () => 0 }) },
    log: silentLog,
  })
  expect(await requests.askInTime('peer', 'shop')).toBe(isAlive)
})
