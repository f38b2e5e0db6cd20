import { expect, it } from 'vitest'
import { SessionPositions } from '../../../src/client/session-positions.ts'
import { MeshError } from '../../../src/base/errors.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import { readAll, request, respond } from '../../support/query-plane.ts'

function setUp() {
  const positions = new SessionPositions()
  const sent: Array<string | undefined> = []
  const ask = async (
    position: string | null,
    changes: Partial<QueryRequest> = { hints: { session: 's' } },
  ): Promise<void> => {
    const response = await positions.send(request(changes), (positioned) => {
      sent.push(positioned.after)
      const trailer = { rows: 0, engineMs: 0, load: null }
      return Promise.resolve({
        ...respond([]),
        trailer: () => (position === null ? trailer : { ...trailer, position }),
      })
    })
    await readAll(response)
  }
  return { positions, sent, ask }
}

it('a session carries its position, for each database', async () => {
  const { ask, sent } = setUp()
  await ask('7/1/0/10')
  await ask(null)
  await ask(null, { hints: { session: 's' }, database: 'other' })
  await ask(null, {})
  await ask(null, { hints: { session: 's' }, after: '7/1/0/20' })
  expect(sent).toEqual(['', '7/1/0/10', '', undefined, '7/1/0/20'])
})

it('a transaction carries it at its begin, and brings that of its commit', async () => {
  const { ask, sent } = setUp()
  const step = (name: 'begin' | 'statement' | 'commit'): Partial<QueryRequest> => ({
    hints: { session: 's' },
    transaction: { id: '00'.repeat(16), step: name },
  })
  await ask(null, step('begin'))
  await ask(null, step('statement'))
  await ask('7/1/0/30', step('commit'))
  await ask(null)
  expect(sent).toEqual(['', undefined, undefined, '7/1/0/30'])
})

it('a session goes on behind a write that was lost', async () => {
  const { positions, ask, sent } = setUp()
  await ask('7/1/0/10')
  const lost = new MeshError('ERR_WRITE_LOST', 'lost', { details: { position: '7/2/0/0' } })
  await expect(
    positions.send(request({ hints: { session: 's' } }), () => Promise.reject(lost)),
  ).rejects.toBe(lost)
  await ask(null)
  expect(sent).toEqual(['', '7/2/0/0'])
})

it('a session has the position of a write whose result nobody reads', async () => {
  const { positions, ask, sent } = setUp()
  const response = { ...respond([]), position: () => '7/1/0/10' }
  await positions.send(request(), () => Promise.resolve(response), 's')
  await ask(null)
  expect(sent).toEqual(['7/1/0/10'])
})
