import { describe, expect, it } from 'vitest'
import type { PeerRules } from '../../../../../src/mesh/membership/access/core/peer-rules.ts'
import { PeerPermissions } from '../../../../../src/mesh/membership/access/peer-permissions.ts'

const all: PeerRules = {
  queries: 'all',
  writes: 'all',
  copies: 'all',
  keys: 'all',
  settings: 'all',
  messages: 'all',
}

function permissions(rules: Partial<PeerRules>): PeerPermissions {
  return new PeerPermissions({
    rules: { ...all, ...rules },
    nameOf: (peerId) => peerId.toUpperCase(),
    selfName: () => 'db1',
  })
}

const from = (peerId: string, ...visited: string[]) => ({
  remote: { kind: 'peer', peerId } as const,
  visited,
})

describe('the permissions of peers', () => {
  it('let everybody do everything by default, and the own clients in any case', () => {
    permissions({}).check('writes', from('a', 'a'))
    permissions({ queries: 'none' }).check('queries', {
      remote: { kind: 'local-client' },
      visited: [],
    })
    expect(permissions({}).allows('keys', ['a'])).toBe(true)
  })

  it('refuse with the rule, the node and the way out', () => {
    expect(() => {
      permissions({ writes: ['a', 'b'] }).check('writes', from('c', 'c'))
    }).toThrow(
      expect.objectContaining({
        code: 'ERR_FORBIDDEN',
        message: 'db1 accepts no writes from C: peers.writes is A, B there',
        nextStep: 'Send it from a node that may, or add c to peers.writes at db1.',
        details: {
          rule: 'peers.writes is A, B',
          node: 'db1',
          action: 'writes',
          peerId: 'c',
          started: 'no',
        },
      }) as Error,
    )
  })

  it('hold for the entry node and for the relay of a two-hop route', () => {
    const guarded = permissions({ writes: ['a', 'relay'] })
    guarded.check('writes', from('relay', 'a', 'relay'))
    for (const refused of [from('relay', 'c', 'relay'), from('d', 'a', 'd'), from('c')])
      expect(() => {
        guarded.check('writes', refused)
      }).toThrow('db1 accepts no writes from')
    expect(guarded.counters.refused).toBe(3)
  })

  it('let a peer fetch a database only if it may query, too', () => {
    const { remote } = from('a')
    permissions({ copies: ['a'], writes: 'none' }).checkFetch(remote)
    expect(() => permissions({ copies: ['b'] }).checkFetch(remote)).toThrow('peers.copies is B')
    expect(() => permissions({ queries: 'none' }).checkFetch(remote)).toThrow('peers.queries')
  })

  it('can be replaced, and are shown with names', () => {
    const guarded = permissions({ keys: 'none' })
    expect(guarded.allows('keys', ['a'])).toBe(false)
    guarded.prepare({ peers: { ...all, settings: ['a'] } }).apply()
    expect(guarded.allows('keys', ['a'])).toBe(true)
    expect(guarded.view().at(-2)).toEqual({
      action: 'settings',
      allowed: [{ peerId: 'a', name: 'A' }],
    })
  })

  it('hold for messages by type: the longest rule that fits decides', () => {
    const guarded = permissions({
      messages: { '*': 'none', 'jobs.*': ['a', 'b'], 'jobs.stop': ['a'], 'news.*': 'all' },
    })
    const refusals = (type: string) =>
      ['a', 'b', 'c'].filter((peerId) => guarded.messageRefusal(peerId, type) !== null)
    expect(refusals('jobs.run')).toEqual(['c'])
    expect(refusals('jobs.stop')).toEqual(['b', 'c'])
    expect(refusals('news.today')).toEqual([])
    expect(refusals('other')).toEqual(['a', 'b', 'c'])
    expect(guarded.counters.refused).toBe(6)
    expect(guarded.messageRefusal('c', 'jobs.run')).toMatchObject({
      code: 'ERR_FORBIDDEN',
      message:
        'db1 accepts no messages of the type jobs.run from C: peers.messages for jobs.* is A, B there',
      nextStep: 'Send it from a node that may, or add c to peers.messages for jobs.* at db1.',
    })
    expect(guarded.view().at(-1)).toEqual({ action: 'messages', type: 'news.*', allowed: 'all' })
  })

  it('leave a type without a rule open, and hold one list for all types', () => {
    const guarded = permissions({ messages: { 'jobs.*': 'none' } })
    expect(guarded.messageRefusal('c', 'news')).toBeNull()
    guarded.prepare({ peers: { ...all, messages: ['a'] } }).apply()
    expect(guarded.messageRefusal('a', 'jobs.run')).toBeNull()
    expect(guarded.messageRefusal('c', 'news')?.message).toBe(
      'db1 accepts no messages of the type news from C: peers.messages is A there',
    )
  })
})
