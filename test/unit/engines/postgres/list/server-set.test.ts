import { expect, it, vi } from 'vitest'
import {
  parseConnectionTarget,
  splitTarget,
} from '../../../../../src/engines/postgres/connections/connection-target.ts'
import { ServerSet } from '../../../../../src/engines/postgres/list/server-set.ts'
import { VirtualClock } from '../../../../support/clock.ts'

it('closes a busy server after the drain time, unless it is listed again', async () => {
  const clock = new VirtualClock()
  const onClosed = vi.fn()
  const open = vi.fn(() => Promise.resolve({ drain: () => false, close: () => Promise.resolve() }))
  const servers = new ServerSet({
    resolve: (target) => Promise.resolve(splitTarget(target)),
    open,
    onClosed,
    drainMs: 1_000,
    clock,
  })
  for (const hosts of ['a,b,c', 'a', 'a,b']) {
    await servers.change(parseConnectionTarget('shop', `postgres://${hosts}/shop?servers=all`))
    await clock.pass(400)
  }
  expect(onClosed).not.toHaveBeenCalled()
  await clock.pass(10_000)
  expect(onClosed.mock.calls).toEqual([['c:5432', false]])
  expect(open).toHaveBeenCalledTimes(3)
  expect(servers.members.get('b:5432')).toMatchObject({ isLeaving: false })
  await servers.close()
  expect(clock.pending).toBe(0)
})
