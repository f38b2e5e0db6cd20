/**
 * Sends a node of today what the commands of the last release send, since both run on one machine
 * during an upgrade.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type ControlExchange, ControlSession } from './control-session.ts'
import { lostFields, recordedJson, LAST_RELEASE } from './recordings.ts'

function errorCode(reply: ControlExchange['reply']): string | null {
  return 'error' in reply ? reply.error.code : null
}

/** `lostFields` accepts null and an empty list in place of anything. */
function isEmpty(reply: ControlExchange['reply']): boolean {
  return 'result' in reply && ['null', '[]'].includes(JSON.stringify(reply.result))
}

describe(`the control protocol of ${LAST_RELEASE}`, () => {
  let session: ControlSession
  beforeAll(async () => {
    session = await ControlSession.open()
  })
  afterAll(async () => {
    await session.close()
  })

  const exchanges = recordedJson<readonly ControlExchange[]>('control.json').map(
    (exchange) => [JSON.stringify(exchange.request), exchange] as const,
  )

  it.each(exchanges)('%s is answered with every field', async (_line, { request, reply }) => {
    const actual = await session.ask(request)
    expect(errorCode(actual), JSON.stringify(actual)).toBe(errorCode(reply))
    expect(lostFields(reply, actual)).toEqual([])
    expect(isEmpty(actual)).toBe(isEmpty(reply))
  })
})
