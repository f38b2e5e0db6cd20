import { expect, it } from 'vitest'
import { systemClock } from '../../../../src/base/time/system-clock.ts'
import { withDeadline } from '../../../../src/base/time/with-deadline.ts'

it('rejects with the reason of an abort, although the work rejects with its own error', async () => {
  const caller = new AbortController()
  const timeoutError = (): Error => new Error('too late')
  const running = withDeadline(
    { clock: systemClock, timeoutMs: 60_000, signal: caller.signal, timeoutError },
    (signal) =>
      new Promise((_, reject) => {
        signal.addEventListener('abort', () => reject(new Error('the work has stopped')))
      }),
  )
  caller.abort(new Error('cancelled'))
  await expect(running).rejects.toThrow('cancelled')
})
