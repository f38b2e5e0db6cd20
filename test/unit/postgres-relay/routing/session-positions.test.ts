import { expect, it } from 'vitest'
import type { MeshError } from '../../../../src/base/errors.ts'
import { ClientRecord } from '../../../../src/databases/copies/client-record.ts'
import { WriteReceipts } from '../../../../src/databases/copies/write-receipts.ts'
import { SessionPositions } from '../../../../src/postgres-relay/routing/session-positions.ts'
import { readPosition } from '../../../../src/query-protocol/core/position.ts'
import { VirtualClock } from '../../../support/clock.ts'

/**
 * - `write`: the primary tells its position, 7/1/0/50, afterwards. `last`: it does not.
 * - `carry`: the session brings that position.
 * - `shutdown`, `crash`, `pause`: the node learns of one.
 * - `terminate`: amid writes, an administrator ends a different session, as a shutdown would.
 */
type Step = 'write' | 'last' | 'carry' | 'shutdown' | 'crash' | 'terminate' | 'pause' | 'wait'

/** Returns what the session is told once the primary is at `next`, and has the old log to `end`. */
async function toldAfter(steps: readonly Step[], next: string, end: number): Promise<string[]> {
  const [clock, { signal }, told] = [new VirtualClock(), new AbortController(), [] as string[]]
  let [position, isSilent, pauses] = ['7/1/0/50', false, 0]
  const history = () => position.split('/', 2).join('/')
  const sample = () => Promise.resolve(isSilent ? null : position)
  const receipts = new WriteReceipts({ history, ask: sample, clock })
  const fateOf = (text: string) => (readPosition(text)!.lsn > end ? 'lost' : 'there')
  const isSuperseded = (text: string) => !text.startsWith(history())
  const owner = () =>
    ({
      ...{ name: 'shop', isReplicated: true, local: null, nearestCopy: () => undefined },
      primary: readPosition(position),
      questions: { primaryCopy: () => ({ fateOf }) },
      reads: { history: history(), receipts, positions: { isSuperseded, sample } },
    }) as never
  const positions = new SessionPositions({
    ...{ owner, clock, record: new ClientRecord(), pause: () => pauses },
    notify: () => told.push('warning'),
  })
  for (const step of steps) {
    isSilent = step === 'last'
    if (step === 'write' || step === 'last') positions.handleAnswer(owner(), true)
    else if (step === 'carry') await positions.take(position, signal)
    else if (step === 'shutdown') receipts.handleShutdown()
    else if (step === 'crash') receipts.handleCrash()
    else if (step === 'pause') pauses++
    else if (step === 'terminate') {
      positions.handleAnswer(owner(), true)
      receipts.handleShutdown()
    }
    await clock.pass(step === 'wait' ? 60_000 : step === 'terminate' ? 5 : 200)
  }
  position = next
  isSilent = false
  await positions.judge(signal).catch(({ code }: MeshError) => told.push(code))
  return told
}

const [PROMOTED, UPGRADED] = ['7/2/0/90', '8/1/0/10']

it.each<[string, Step[], string, number, string[]]>([
  ['a failover that kept the write', ['write'], PROMOTED, 0x50, []],
  ['a failover that lost it', ['write'], PROMOTED, 0x40, ['ERR_WRITE_LOST']],
  ['such a failover in a pause', ['write', 'pause'], PROMOTED, 0x40, ['ERR_WRITE_LOST']],
  ['an upgrade in a pause', ['write', 'carry', 'pause'], UPGRADED, 0, []],
  ['a different system without a pause', ['pause', 'write'], UPGRADED, 0, ['warning']],
  ['the same for a carried position', ['carry'], UPGRADED, 0, ['warning']],
  ['a crash just after a write', ['write', 'last'], PROMOTED, 0x80, ['warning']],
  ['a clean switchover', ['write', 'last', 'shutdown'], PROMOTED, 0x80, []],
  ['one that cuts off a write', ['write', 'shutdown', 'last'], PROMOTED, 0x80, []],
  ['one to a replica that was cut off', ['write', 'last', 'shutdown'], PROMOTED, 0x50, ['warning']],
  [
    'a termination, and a silent crash',
    ['write', 'terminate', 'last'],
    PROMOTED,
    0x80,
    ['warning'],
  ],
  [
    'a shutdown that ends in a crash',
    ['write', 'shutdown', 'last', 'crash'],
    PROMOTED,
    0x80,
    ['warning'],
  ],
  ['a restart, and a crash', ['write', 'shutdown', 'write', 'last'], PROMOTED, 0x80, ['warning']],
  [
    'a restart, and a late crash',
    ['write', 'shutdown', 'wait', 'last'],
    PROMOTED,
    0x80,
    ['warning'],
  ],
])('tells a session what is proved after %s', async (_, steps, next, end, told) => {
  expect(await toldAfter(steps, next, end)).toEqual(told)
})
