/**
 * Contract of every `Coordination`: the mesh's own voters, etcd, and the one in memory. A test
 * calls `coordinationContract` with a function that opens an empty agreement.
 */
import { randomBytes } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type {
  Claim,
  ClaimState,
  Coordination,
  ValueChange,
} from '../../../src/coordination/coordination.ts'

export interface TestAgreement {
  /** Returns the agreement as the node with this PeerId sees it. */
  join(peerId: string): Promise<Coordination>
  /** Returns the virtual or real time in milliseconds. */
  nowMs(): number
  /** Lets time pass, so that requests under way arrive. */
  pass(ms: number): Promise<void>
  close(): Promise<void>
}

const { signal } = new AbortController()

export function coordinationContract(what: string, open: () => Promise<TestAgreement>): void {
  /** The shortest ttl that all implementations support. */
  const ttlMs = 1_000
  let agreement: TestAgreement
  let one: Coordination
  let two: Coordination

  beforeEach(async () => {
    agreement = await open()
    one = await agreement.join('one')
    two = await agreement.join('two')
  })

  afterEach(async () => {
    await agreement.close()
  })

  function claimOf(peerId: string, lease: string, lastsMs = 60_000): Claim {
    const holder = { peerId, name: `node-${peerId}`, purpose: 'a test' }
    return { id: randomBytes(16).toString('hex'), lease, holder, ttlMs: lastsMs }
  }

  async function stateOf(node: Coordination, claim: Claim): Promise<ClaimState | undefined> {
    return (await node.renew([claim.id], signal))[0]
  }

  async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
    for (let waitedMs = 0; !(await holds()); waitedMs += 20) {
      if (waitedMs > 20 * ttlMs) throw new Error('the condition never held')
      await agreement.pass(20)
    }
  }

  async function set(node: Coordination, key: string, value: string | null): Promise<number> {
    return await node.change({ key, value, ifVersion: null }, signal)
  }

  describe(`${what}: leases`, () => {
    it('gives a lease to its first claim, and lets the others wait in order', async () => {
      const claims = ['one', 'two', 'two'].map((peerId) => claimOf(peerId, 'report'))
      const [first, second, third] = claims as [Claim, Claim, Claim]
      expect(await one.claim(first, signal)).toMatchObject({ kind: 'held' })
      expect(await two.claim(second, signal)).toEqual({ kind: 'waiting', ahead: 1 })
      expect(await two.claim(third, signal)).toEqual({ kind: 'waiting', ahead: 2 })
      await one.release(first.id, signal)
      const states = await two.renew([third.id, second.id], signal)
      expect(states).toMatchObject([{ kind: 'waiting', ahead: 1 }, { kind: 'held' }])
    })

    it('gives each holder a higher token than all before, and keeps it', async () => {
      const tokens: number[] = []
      for (let turn = 0; turn < 3; turn++) {
        const claims = [claimOf('one', 'report'), claimOf('one', 'report')]
        for (const claim of claims) await one.claim(claim, signal)
        for (const claim of claims) {
          const state = await stateOf(one, claim)
          expect(await stateOf(one, claim)).toEqual(state)
          if (state?.kind === 'held') tokens.push(state.token)
          await one.release(claim.id, signal)
        }
      }
      expect(tokens).toHaveLength(6)
      expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
    })

    it('lets a claim leave the queue, and ignores an unknown one', async () => {
      const [first, second, third] = [1, 2, 3].map(() => claimOf('one', 'report')) as [
        Claim,
        Claim,
        Claim,
      ]
      for (const claim of [first, second, third]) await one.claim(claim, signal)
      await one.release(second.id, signal)
      await one.release(second.id, signal)
      await one.release(claimOf('one', 'report').id, signal)
      const states = await one.renew([first.id, second.id, third.id], signal)
      expect(states).toMatchObject([
        { kind: 'held' },
        { kind: 'gone' },
        { kind: 'waiting', ahead: 1 },
      ])
    })

    it('gives a repeated claim the same position, and none after its release', async () => {
      const [claim, next] = [claimOf('one', 'report'), claimOf('two', 'report')]
      const state = await one.claim(claim, signal)
      await two.claim(next, signal)
      expect(await one.claim(claim, signal)).toEqual(state)
      expect(await two.claim(next, signal)).toEqual({ kind: 'waiting', ahead: 1 })
      const restarted = await agreement.join('one')
      expect(await stateOf(restarted, claim)).toEqual(state)
      await one.release(claim.id, signal)
      expect(await one.claim(claim, signal)).toEqual({ kind: 'gone' })
      expect(await stateOf(two, next)).toMatchObject({ kind: 'held' })
    })

    it('removes a claim that is not renewed, and not before its time', async () => {
      const [holder, next] = [claimOf('one', 'report', ttlMs), claimOf('two', 'report')]
      await one.claim(holder, signal)
      await two.claim(next, signal)
      let renewedMs = 0
      for (let renewals = 0; renewals < 4; renewals++) {
        await agreement.pass(ttlMs * 0.4)
        renewedMs = agreement.nowMs()
        expect(await stateOf(one, holder)).toMatchObject({ kind: 'held' })
      }
      await until(async () => (await stateOf(two, next))?.kind === 'held')
      expect(agreement.nowMs() - renewedMs).toBeGreaterThanOrEqual(ttlMs)
      expect(await stateOf(one, holder)).toEqual({ kind: 'gone' })
      expect(await one.claim(holder, signal)).toEqual({ kind: 'gone' })
    })

    it('lists leases by name with their holders and the waiting nodes', async () => {
      const names = ['b', 'a/b', 'a', 'ä b%2F?#']
      for (const name of names) await one.claim(claimOf('one', name), signal)
      await two.claim(claimOf('two', 'a'), signal)
      const leases = await two.leases(signal)
      expect(leases.map(({ name }) => name)).toEqual(['a', 'a/b', 'b', 'ä b%2F?#'])
      expect(leases[0]).toMatchObject({
        holder: { peerId: 'one', name: 'node-one', purpose: 'a test' },
        ttlMs: 60_000,
        waiting: [{ peerId: 'two', name: 'node-two', purpose: 'a test' }],
      })
      expect(leases[1]?.waiting).toEqual([])
      expect(typeof leases[0]?.sinceWallMs).toBe('number')
    })

    it('notifies a node that waits when the lease may be its own', async () => {
      const [holder, next] = [claimOf('one', 'report'), claimOf('two', 'report')]
      let news = 0
      two.observe({ handleClaimsChanged: () => news++ })
      await one.claim(holder, signal)
      await two.claim(next, signal)
      await agreement.pass(50)
      const before = news
      await one.release(holder.id, signal)
      await until(() => news > before)
      expect(await stateOf(two, next)).toMatchObject({ kind: 'held' })
    })
  })

  describe(`${what}: values`, () => {
    it('gives every node the same values, by key', async () => {
      expect(await two.values('', signal)).toEqual([])
      const versions = [
        await set(one, 'settings/b', 'zwei ✓'),
        await set(two, 'settings/a', ''),
        await set(one, 'settings', 'not below settings/'),
        await set(two, 'settings/b', 'changed'),
      ]
      expect(versions).toEqual([...new Set(versions)].sort((a, b) => a - b))
      expect(await one.values('settings/', signal)).toEqual([
        { key: 'settings/a', value: '', version: versions[1] },
        { key: 'settings/b', value: 'changed', version: versions[3] },
      ])
      await set(one, 'settings/b', null)
      await set(one, 'settings/c', null)
      expect((await two.values('', signal)).map(({ key }) => key)).toEqual([
        'settings',
        'settings/a',
      ])
    })

    it('changes a value only if it has the version that the change names', async () => {
      const change = async (content: Partial<ValueChange>): Promise<number> =>
        await one.change({ key: 'threshold', value: '80', ifVersion: 0, ...content }, signal)
      const changed = { code: 'ERR_VALUE_CHANGED' }
      const first = await change({})
      await expect(change({})).rejects.toMatchObject(changed)
      const second = await change({ value: '90', ifVersion: first })
      await expect(change({ ifVersion: first })).rejects.toMatchObject(changed)
      await expect(change({ value: null, ifVersion: first })).rejects.toMatchObject(changed)
      expect(await two.values('', signal)).toEqual([
        { key: 'threshold', value: '90', version: second },
      ])
      await change({ value: null, ifVersion: second })
      await expect(change({ ifVersion: second })).rejects.toMatchObject(changed)
      await change({})
    })

    it('loses none of several increments at the same time', async () => {
      const increment = async (node: Coordination): Promise<void> => {
        for (;;) {
          const [counter] = await node.values('counter', signal)
          const value = String(Number(counter?.value ?? 0) + 1)
          try {
            const ifVersion = counter?.version ?? 0
            await node.change({ key: 'counter', value, ifVersion }, signal)
            return
          } catch (error) {
            if ((error as { code?: string }).code !== 'ERR_VALUE_CHANGED') throw error
          }
        }
      }
      await Promise.all([one, two, one, two, one, two].map(increment))
      expect(await one.values('counter', signal)).toMatchObject([{ value: '6' }])
    })

    it('notifies every node of changes, until it unsubscribes', async () => {
      const news = { one: 0, two: 0 }
      const unsubscribe = one.observe({ handleValuesChanged: () => news.one++ })
      two.observe({ handleValuesChanged: () => news.two++ })
      await agreement.pass(50)
      const before = { ...news }
      await set(one, 'a', 'b')
      await until(() => news.one > before.one && news.two > before.two)
      unsubscribe()
      const after = { ...news }
      await set(two, 'a', 'c')
      await until(() => news.two > after.two)
      expect(news.one).toBe(after.one)
    })
  })

  it(`${what}: rejects with the signal's reason`, async () => {
    const aborted = AbortSignal.abort(new Error('never mind'))
    await expect(one.claim(claimOf('one', 'report'), aborted)).rejects.toThrow('never mind')
    await expect(one.values('', aborted)).rejects.toThrow('never mind')
    await expect(one.change({ key: 'a', value: 'b', ifVersion: null }, aborted)).rejects.toThrow(
      'never mind',
    )
    expect(await one.leases(signal)).toEqual([])
    expect(await one.values('', signal)).toEqual([])
  })

  it(`${what}: rejects with ERR_NO_COORDINATION when the caller's time is over`, async () => {
    const late = AbortSignal.abort(new DOMException('too late', 'TimeoutError'))
    const error = { code: 'ERR_NO_COORDINATION' }
    const claim = claimOf('one', 'report')
    await expect(one.claim(claim, late)).rejects.toMatchObject(error)
    await expect(one.renew([claim.id], late)).rejects.toMatchObject(error)
    await expect(one.release(claim.id, late)).rejects.toMatchObject(error)
    await expect(one.leases(late)).rejects.toMatchObject(error)
    await expect(one.values('', late)).rejects.toMatchObject(error)
    const change = { key: 'a', value: 'b', ifVersion: null }
    await expect(one.change(change, late)).rejects.toMatchObject(error)
  })
}
