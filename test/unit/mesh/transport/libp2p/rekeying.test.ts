import type { Connection } from '@libp2p/interface'
import { expect, it } from 'vitest'
import { silentLog } from '../../../../../src/base/log.ts'
import type { ConnectionTable } from '../../../../../src/mesh/transport/libp2p/connections/connection-table.ts'
import {
  REKEY_DEADLINE_MS,
  REKEY_STEP_MS,
  Rekeying,
} from '../../../../../src/mesh/transport/libp2p/connections/rekeying.ts'
import { VirtualClock } from '../../../../support/clock.ts'

it('counts the time of each peer from the removal of its own last key', () => {
  const clock = new VirtualClock()
  const [withA, withB, keptA] = [{}, {}, {}] as [Connection, Connection, Connection]
  const open = new Map([
    ['left behind', [withA]],
    ['in a long transaction', [keptA, withB]],
  ])
  let current = [withB]
  const rekeying = new Rekeying({
    self: 'self',
    clock,
    log: silentLog,
    connections: {
      get peers() {
        return [...open.keys()]
      },
      all: (peerId: string) => open.get(peerId),
      isUsed: () => true,
    } as unknown as ConnectionTable,
    isCurrent: (connection) => current.includes(connection),
    dial: () => Promise.reject(new Error('no common key')),
    hangUp: (peerId) => void open.delete(peerId),
  })
  rekeying.start()
  clock.advance(REKEY_DEADLINE_MS / 2)
  current = []
  rekeying.start()
  clock.advance(REKEY_DEADLINE_MS / 2)
  expect([...open.keys()]).toEqual(['in a long transaction'])
  clock.advance(REKEY_DEADLINE_MS / 2)
  expect(open.size).toBe(0)
})

it('tells the streams that opened on the old connection after its first replacement broke', () => {
  const clock = new VirtualClock()
  const [old, first, second] = [{}, {}, {}] as [Connection, Connection, Connection]
  let open = [old, first]
  const rekeying = new Rekeying({
    self: 'self',
    clock,
    log: silentLog,
    connections: {
      peers: ['a'],
      all: () => open,
      isUsed: () => true,
    } as unknown as ConnectionTable,
    isCurrent: (connection) => connection !== old,
    dial: () => Promise.resolve(),
    hangUp: () => expect.unreachable(),
  })
  rekeying.start()
  clock.advance(REKEY_STEP_MS)
  open = [old]
  const onOld = rekeying.signalFor('a')
  clock.advance(REKEY_STEP_MS)
  expect(onOld.aborted).toBe(false)

  open = [old, second]
  clock.advance(REKEY_STEP_MS)
  const onSecond = rekeying.signalFor('a')
  clock.advance(REKEY_STEP_MS)
  expect([onOld.aborted, onSecond.aborted]).toEqual([true, false])
})
