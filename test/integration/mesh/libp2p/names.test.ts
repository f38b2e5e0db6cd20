/** Dials by name, with a resolver that the tests play. */
import dns from 'node:dns/promises'
import { afterEach, expect, it, vi } from 'vitest'
import { KeptAddresses } from '../../../../src/base/net/kept-addresses.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRig, createTurnableClock, until } from './rig.ts'

const rig = createRig()
const loopback = [{ address: '127.0.0.1', family: 4 }]

afterEach(async () => {
  vi.restoreAllMocks()
  await rig.stop()
})

function failure(code: string): Error {
  return Object.assign(new Error(code), { code })
}

it('waits for a look-up that takes longer than a dial may, and shares it', async () => {
  const clock = createTurnableClock()
  const [near, far] = await Promise.all([rig.mesh({ clock }), rig.mesh()])
  const answer = Promise.withResolvers<never>()
  const lookup = vi.spyOn(dns, 'lookup').mockReturnValue(answer.promise)
  const dials = [1, 2].map(() => near.dial(`localhost:${far.port}`))
  await until(() => lookup.mock.calls.length > 0)
  clock.turn(11_000)
  answer.resolve(loopback as never)
  expect(await Promise.all(dials)).toEqual([far.peerId, far.peerId])
  expect(lookup).toHaveBeenCalledOnce()
})

it('reaches the one address of a name that answers', async () => {
  const [near, far] = await Promise.all([rig.mesh(), rig.mesh()])
  vi.spyOn(dns, 'lookup').mockResolvedValue([{ address: '::1', family: 6 }, ...loopback] as never)
  expect(await near.dial(`/dns/localhost/tcp/${far.port}/p2p/${far.peerId}`)).toBe(far.peerId)
})

it('keeps to the family of /dns4 and /dns6, and says that a look-up has failed', async () => {
  const [near, far] = await Promise.all([rig.mesh(), rig.mesh()])
  vi.spyOn(dns, 'lookup').mockImplementation(((_: string, { family }: { family: number }) =>
    family === 6 ? Promise.reject(failure('ENOTFOUND')) : Promise.resolve(loopback)) as never)
  await expect(near.dial(`/dns6/localhost/tcp/${far.port}`)).rejects.toThrow(
    'the name cannot be resolved: no such record for localhost (ENOTFOUND)',
  )
  expect(await near.dial(`/dns4/localhost/tcp/${far.port}`)).toBe(far.peerId)
})

it('dials what a /dnsaddr lists, past itself, a loop and other transports', async () => {
  const [near, far] = await Promise.all([rig.mesh(), rig.mesh()])
  const lists: Record<string, string[]> = {
    '_dnsaddr.a.test': ['/ip4/127.0.0.1/udp/1/quic-v1', ...near.multiaddrs(), '/dnsaddr/b.test'],
    '_dnsaddr.b.test': ['/dnsaddr/a.test', ...far.multiaddrs()],
  }
  vi.spyOn(dns, 'resolveTxt').mockImplementation((name) =>
    Promise.resolve((lists[name] ?? []).map((entry) => ['dnsaddr=', entry])),
  )
  expect(await near.dial('/dnsaddr/a.test')).toBe(far.peerId)
  expect(await near.dial(`/dnsaddr/a.test/p2p/${far.peerId}`)).toBe(far.peerId)
  await expect(near.dial('/dnsaddr/c.test')).rejects.toThrow('no TXT record of _dnsaddr.c.test')
})

it('ends the wait for a look-up when the mesh stops', async () => {
  const near = await rig.mesh()
  const answer = Promise.withResolvers<never>()
  vi.spyOn(dns, 'lookup').mockReturnValue(answer.promise)
  const dial = near.dial('stop.localhost:1').catch((error: unknown) => error)
  await near.stop()
  expect(await dial).toMatchObject({ code: 'ERR_NODE_STOPPED' })
  answer.resolve(loopback as never)
})

it('gives a request the last addresses while a look-up is slow, rotated after a failure', async () => {
  const clock = new VirtualClock()
  const kept = new KeptAddresses(clock)
  const both = [...loopback, { address: '::1', family: 6 }]
  const slow = Promise.withResolvers<never>()
  vi.spyOn(dns, 'lookup')
    .mockResolvedValueOnce(both as never)
    .mockReturnValue(slow.promise)
  expect(await kept.find('etcd.test')).toEqual(['127.0.0.1', '::1'])
  kept.handleFailedConnection('etcd.test')
  const again = kept.find('etcd.test')
  clock.advance(250)
  expect(await again).toEqual(['::1', '127.0.0.1'])
  slow.resolve(both as never)
})
