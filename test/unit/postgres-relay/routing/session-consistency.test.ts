import { expect, it, vi } from 'vitest'
import { Request } from '../../../../src/postgres-relay/request.ts'
import { SessionConsistency } from '../../../../src/postgres-relay/routing/session-consistency.ts'
import { Current } from '../../../../src/postgres-relay/transaction.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { client } from '../../../support/postgres-messages.ts'
import { relayInspection } from '../../../support/relay-inspection.ts'
import { parsedStatements } from '../../../support/statement-kinds.ts'

// After a write, all reads fail with the primary until its position is known.
it.each([
  ['SELECT * FROM t', 0],
  ['DELETE FROM t', 1],
])('%s, in a block that lag has sent to a near primary, makes %i writes', async (sql, writes) => {
  const [clock, statements] = [new VirtualClock(), parsedStatements()]
  const node = relayInspection({ clock, primary: {}, replica: {}, kindsOf: async () => [] })
  const owner = node.postgresServers.ownerOf('test')
  const written = vi.spyOn(owner, 'handleWritten')
  const wishes = { hints: {}, isExplaining: false }
  const current = new Current()
  current.change({ movable: 'may-write', mayWrite: true })
  const consistency = new SessionConsistency({
    ...{ owner: () => owner, statements, clock, notify: () => undefined, pause: () => 0 },
    current,
  })
  await statements.find([sql])
  consistency.handleTaken({ peerId: 'primary', hints: {}, access: 'read', isForData: true })
  consistency.admit(
    new Request(client.query(sql), { wishes }, { statements, textOf: String }),
    consistency.permit(),
  )
  consistency.handleSent()
  consistency.handleAnswer()
  expect(written).toHaveBeenCalledTimes(writes)
})
