import type { Connection } from '@libp2p/interface'
import { expect, it } from 'vitest'
import { silentLog } from '../../../../../src/base/log.ts'
import type { ConnectionTable } from '../../../../../src/mesh/transport/libp2p/connections/connection-table.ts'
import {
  REKEY_DEADLINE_MS,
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
