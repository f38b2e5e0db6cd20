import { describe, expect, it } from 'vitest'
import type { RemoteCopy } from '../../../../../src/databases/copies/remote-copies.ts'
import type { PrimaryInUse } from '../../../../../src/mesh/membership/core/types.ts'
import { checkServed } from '../../../../../src/servers/postgres/login/database-check.ts'
import { VirtualClock } from '../../../../support/clock.ts'

const NOTHING = { copies: 0, isReady: false, isReturning: false, primaryAt: '', isUnjoined: false }

async function codeFor(
  state: typeof NOTHING,
  clock = new VirtualClock(),
): Promise<string | undefined> {
  const database = {
    local: null,
    primary: state.primaryAt === '' ? null : ({ peerId: state.primaryAt } as PrimaryInUse),
    remoteCopies: () => new Array<RemoteCopy>(state.copies),
    remoteEngineKinds: () => new Set(state.isReady ? ['postgres'] : []),
    isReturning: () => state.isReturning,
  }
  const deps = {
    databases: { get: () => database },
    isInTouch: (peerId: string) => peerId === 'alive',
    isUnjoined: () => state.isUnjoined,
    clock,
  }
  return (await checkServed(deps, 'shop', new AbortController().signal))?.['C']
}

describe('the database of a login', () => {
  it.each([
    ['that nobody knows', {}, '3D000'],
    ['that a peer serves', { copies: 1, isReady: true }, undefined],
    ['whose nodes are all down', { copies: 2 }, '57P03'],
    ['whose primary this node remembers from its last run', { primaryAt: 'away' }, '57P03'],
    ['that the node of its last primary serves no more', { primaryAt: 'alive' }, '3D000'],
    ['at a node that has not reached its seeds', { isUnjoined: true }, '57P03'],
  ])('%s', async (_name, state, code) => {
    expect(await codeFor({ ...NOTHING, ...state })).toBe(code)
  })

  it('is awaited while its node restarts, but not for ever', async () => {
    const clock = new VirtualClock()
    const state = { ...NOTHING, copies: 1, isReturning: true }
    const [returned, lost] = [codeFor(state, clock), codeFor({ ...state }, clock)]
    await clock.pass(1_000)
    state.isReady = true
    await clock.pass(100)
    expect(await returned).toBeUndefined()
    await clock.pass(30_000)
    expect(await lost).toBe('57P03')
  })
})
