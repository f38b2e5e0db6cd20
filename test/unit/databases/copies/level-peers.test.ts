import { expect, it } from 'vitest'
import { LevelPeers } from '../../../../src/databases/copies/level-peers.ts'
import { VirtualClock } from '../../../support/clock.ts'

const at = (offset: number) => `7/1/0/${offset}`

function setUp() {
  const log = { written: at(5) as string | null, shown: at(5), questions: 0 }
  const clock = new VirtualClock()
  const peers = new LevelPeers({
    askWritten: () => Promise.resolve(log.written),
    askShown: () => Promise.resolve((log.questions++, log.shown)),
    clock,
  })
  return { log, clock, peers }
}

it('asks a level peer again only after a write, or a restart', async () => {
  const { log, peers } = setUp()
  expect([await peers.positionAt('c'), await peers.positionAt('c')]).toEqual([at(5), at(5)])
  expect(log.questions).toBe(1)
  log.written = log.shown = at(6)
  expect(await peers.positionAt('c')).toBe(at(6))
  peers.forget()
  log.shown = at(4)
  expect(await peers.positionAt('c')).toBeNull()
})

it('names no position while the peer lags or the primary is silent, and tries again later', async () => {
  const { log, clock, peers } = setUp()
  log.written = at(6)
  expect(await peers.positionAt('c')).toBeNull()
  log.shown = at(6)
  expect(await peers.positionAt('c')).toBeNull()
  clock.advance(500)
  expect(await peers.positionAt('c')).toBe(at(6))
  log.written = null
  expect(await peers.positionAt('c')).toBeNull()
})
