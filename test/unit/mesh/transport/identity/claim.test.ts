import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect, it } from 'vitest'
import { runOf, signClaim, yieldsTo } from '../../../../../src/mesh/transport/identity/claim.ts'
import { IdentityGuard } from '../../../../../src/mesh/transport/identity/identity-guard.ts'
import { VirtualClock } from '../../../../support/clock.ts'
import { silentLog } from '../../../../support/log.ts'

const [earlier, later] = [runOf(1_000, Buffer.alloc(10, 9)), runOf(2_000, Buffer.alloc(10, 1))]

it.each([
  ['the earlier start, if both are alone', null, null, 'earlier'],
  ['the earlier start, in a tie', 300, 900, 'earlier'],
  ['the connected process', null, 0, 'later'],
  ['the process that has been connected for longer', 5_000, 60_000, 'later'],
])('the identity stays with %s', (_what, earlierMs, laterMs, keeper) => {
  const one = { run: earlier, against: later, connectedMs: earlierMs, address: '' }
  const other = { run: later, against: earlier, connectedMs: laterMs, address: '' }
  expect([yieldsTo(one, other), yieldsTo(other, one)]).toEqual([
    keeper === 'later',
    keeper === 'earlier',
  ])
})

it('a peer cannot end a node with a forged claim, or with a claim against another run', async () => {
  const [key, liar] = await Promise.all([generateKeyPair('Ed25519'), generateKeyPair('Ed25519')])
  const guard = new IdentityGuard({
    ...{ key, peerId: 'a', run: later, address: () => '', clock: new VirtualClock() },
    ...{ log: silentLog, isConnected: () => false, ask: async () => new Uint8Array(0) },
  })
  const rivals: string[] = []
  guard.onDisplaced = ({ address }) => rivals.push(address)
  const claim = { run: earlier, against: later, connectedMs: 1e9, address: 'there' }
  await guard.handleRefusal(await signClaim(liar, claim))
  await guard.handleRefusal(await signClaim(key, { ...claim, against: earlier }))
  await guard.handleRefusal(await guard.answer(later))
  await guard.handleRefusal(new Uint8Array(100))
  expect(rivals).toEqual([])
  await guard.handleRefusal(await signClaim(key, claim))
  expect(rivals).toEqual(['there'])
})

it('a node that has run without peers keeps its identity against a newly connected clone', async () => {
  const [key, clock] = [await generateKeyPair('Ed25519'), new VirtualClock()]
  const guard = new IdentityGuard({
    ...{ key, peerId: 'a', run: earlier, address: () => '', clock },
    ...{ log: silentLog, isConnected: () => false, ask: async () => new Uint8Array(0) },
  })
  guard.onDisplaced = () => expect.unreachable()
  guard.handleFounded()
  clock.advance(60_000)
  const claim = { run: later, against: earlier, connectedMs: 5, address: '' }
  await expect(guard.handleRefusal(await signClaim(key, claim))).resolves.toBeUndefined()
})
