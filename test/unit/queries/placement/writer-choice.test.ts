import { describe, expect, it } from 'vitest'
import type { StreamRemote } from '../../../../src/base/streams/streams.ts'
import {
  WriterChoice,
  type WriterRequest,
} from '../../../../src/queries/placement/writer-choice.ts'
import { Homes } from '../../../../src/queries/placement/writer-wishes.ts'
import type { LocalView, PeerView } from '../../../../src/queries/routing/core/types.ts'
import { NO_HINTS, type RouteHints } from '../../../../src/sql/hints.ts'

const local = { peerId: 'self', role: 'primary', ready: true } as LocalView
const peer = (peerId: string, role = 'primary'): PeerView =>
  ({ peerId, role, ready: true, state: 'alive', status: 'healthy' }) as PeerView
const peers = [peer('first'), peer('standby', 'replica'), peer('foreign')]

function setUp(cluster: string) {
  const homes = new Homes()
  const client: StreamRemote = { kind: 'local-client' }
  const owner = {
    name: 'shop',
    cluster,
    isWorker: cluster !== 'all',
    isMemberAt: (peerId: string) => peerId !== 'foreign',
    isCoordinatorAt: (peerId: string) => peerId === 'first',
    consistencyOf: ({ consistency }: Partial<RouteHints>) => consistency ?? 'node',
    needsCoordinator: (sql: string) => Promise.resolve(sql === 'DDL'),
  }
  return async (
    fields: Partial<WriterRequest> = {},
    given: Partial<RouteHints> = {},
    remote = client,
  ): Promise<WriterChoice> => {
    const request = { database: 'shop', sql: '', access: 'write', visited: [], ...fields } as const
    const hints = { ...NO_HINTS, ...given }
    const wishes = await homes.wishesOf(owner, request, hints, remote)
    return new WriterChoice(owner, request, hints, wishes)
  }
}

const pinOf = (choice: WriterChoice, views = peers): string | null =>
  choice.narrow(local, views).hints.pinnedTo
const namesOf = (choice: WriterChoice): string[] =>
  choice.narrow(local, peers).peers.map(({ peerId }) => peerId)

describe('with writers=all', () => {
  it('a standby takes only reads that accept old data, and a foreign server nothing', async () => {
    const choose = setUp('all')
    const eventual = { consistency: 'eventual' } as const
    expect(namesOf(await choose({}, eventual))).toEqual(['first'])
    expect(namesOf(await choose({ access: 'unknown' }, eventual))).toEqual(['first'])
    expect(namesOf(await choose({ access: 'read' }))).toEqual(['first'])
    expect(namesOf(await choose({ access: 'read' }, eventual))).toEqual(['first', 'standby'])
  })

  it('a connection stays with its server while that is up', async () => {
    const choose = setUp('all')
    ;(await choose()).handlePlaced('first')
    expect(pinOf(await choose({ access: 'read' }))).toBe('first')
    expect(pinOf(await choose({}, {}, { kind: 'local-client' }))).toBeNull()
    expect(pinOf(await choose(), [{ ...peer('first'), ready: false }])).toBeNull()
  })

  it('clients of HTTP stay only with a named session', async () => {
    const choose = setUp('all')
    const http = { kind: 'local-client', isShared: true } as const
    for (const session of [null, 'cart']) {
      ;(await choose({}, { session }, http)).handlePlaced('first')
      expect(pinOf(await choose({}, { session }, http))).toBe(session && 'first')
    }
  })

  it('a request leaves a lost server once', async () => {
    const choice = await setUp('all')()
    choice.narrow(local, peers)
    choice.handlePlaced('self')
    expect(choice.handleGone('self')).toBe(true)
    expect(choice.narrow(local, peers).local.ready).toBe(false)
    expect(choice.handleGone('self')).toBe(false)
  })

  it('strong reads are refused', async () => {
    await expect(setUp('all')({}, { consistency: 'strong' })).rejects.toThrow('writers=all')
  })
})

describe('with Citus', () => {
  const choose = setUp('citus')

  it('no session stays', async () => {
    ;(await choose({}, { session: 'cart' })).handlePlaced('first')
    expect(pinOf(await choose({}, { session: 'cart' }))).toBeNull()
  })

  it('DDL goes to the coordinator, or fails at once', async () => {
    const choice = await choose({ sql: 'DDL' })
    expect(pinOf(choice)).toBe('first')
    expect(() => pinOf(choice, [])).toThrow('no reachable node serves it')
    await expect(choose({ sql: 'DDL', visited: ['gateway'] })).rejects.toThrow('reached a worker')
  })

  it('no zone keeps DDL from the coordinator', async () => {
    const zoneOf = async (sql: string): Promise<string | null> =>
      (await choose({ sql }, { zone: 'east' })).narrow(local, peers).hints.zone
    expect([await zoneOf('DDL'), await zoneOf('INSERT')]).toEqual([null, 'east'])
  })

  it('a statement that a worker refuses goes to the coordinator', async () => {
    const choice = await choose()
    expect(choice.requireCoordinator()).toBe(true)
    expect(pinOf(choice)).toBe('first')
  })

  it('a transaction begins at the coordinator while that is up', async () => {
    const choice = await choose({ transaction: { id: '1', step: 'begin' } })
    expect([pinOf(choice), pinOf(choice, [])]).toEqual(['first', null])
  })
})
