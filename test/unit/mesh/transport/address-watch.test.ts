import { expect, it, vi } from 'vitest'
import { AddressWatch } from '../../../../src/mesh/transport/address-watch.ts'
import { turn, VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

it('checks after a change, until a check succeeds, and every 30 s', async () => {
  const clock = new VirtualClock()
  const check = vi.fn(() => Promise.resolve(true))
  let host = '10.0.0.1'
  const watch = new AddressWatch({
    check,
    addresses: () => [{ link: 'eth0', host }],
    clock,
    log: createRecordingLog(),
  })
  const checksIn = async (seconds: number): Promise<number> => {
    const before = check.mock.calls.length
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000)
      await turn()
    }
    return check.mock.calls.length - before
  }
  watch.start()
  expect(await checksIn(10)).toBe(1)
  host = '10.0.0.2'
  check.mockResolvedValueOnce(false).mockRejectedValueOnce(new Error('port in use'))
  expect(await checksIn(10)).toBe(3)
  expect(await checksIn(30)).toBe(1)
  watch.stop()
  expect(await checksIn(60)).toBe(0)
})
