import { globSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { readControlRequest } from '../../../support/control-requests.ts'
import { controlHandler } from '../../../../src/base/control/methods.ts'
import { controlMethods } from '../../../../src/node/control/methods.ts'
import { eventText } from '../../../../src/monitoring/events/event-text.ts'
import { recordView } from '../../../../src/mesh/membership/to-views.ts'
import type { ControlRequest } from '../../../support/control-requests.ts'
import type { MemberEventView, MemberView } from '../../../../src/mesh/membership/views.ts'
import { createTestRecord } from '../../../support/member-records.ts'

const member = (name: string, changes: Partial<MemberView> = {}): MemberView => ({
  record: recordView(createTestRecord(`12D3KooWsame${name}`, { name })),
  name,
  local: false,
  state: 'alive',
  stateSinceWallMs: 1,
  suspectedBy: [],
  status: 'healthy',
  latency: null,
  load: null,
  nameConflict: false,
  denied: false,
  probationUntilWallMs: null,
  flapping: false,
  removedBy: null,
  path: 'direct',
  ...changes,
})
const load = { cpuPercent: 1, memoryPercent: 2, inFlight: 3, overloaded: false, drill: false }

function setUp(members: readonly MemberView[] = [], isInMesh = true) {
  const removed: string[] = []
  const left: string[] = []
  const deps = {
    memberViews: {
      self: () => ({ name: 'db1', peerId: 'a' }),
      list: () => members,
      localLoad: () => load,
    },
    membership: {
      reachability: {
        paths: () => [],
        askMesh: () => Promise.resolve({ answered: 1, silent: [], degraded: [], omitted: 0 }),
      },
      save: () => Promise.resolve(),
      driver: {
        removeMember: (peerId: string) => {
          if (isInMesh) removed.push(peerId)
        },
      },
      members: {
        member: (peerId: string) => ({ removedBy: removed.includes(peerId) ? 'db1' : null }),
      },
    },
    coordination: { group: { belonging: { group: null } } },
    observation: {
      events: {
        async *subscribe(first: readonly MemberEventView[]) {
          for (const event of first) yield await Promise.resolve(event)
        },
      },
    },
    options: { drainMs: 10_000 },
    shutdown: {
      start: (reason: string) => {
        left.push(reason)
        return Promise.resolve()
      },
    },
  }
  // The methods under test use only these dependencies.
  const control = controlHandler(controlMethods, deps as never)
  const ask = async (request: ControlRequest): Promise<unknown> =>
    await control(request, new AbortController().signal)
  return { control, ask, removed, left }
}

describe('the table of control methods', () => {
  it('has the methods of every control.ts, and none hides another', async () => {
    const src = new URL('../../../../src/', import.meta.url)
    const declared: Array<[string, unknown]> = []
    for (const path of globSync('**/control.ts', { cwd: src })) {
      const module = (await import(new URL(path, src).href)) as Record<string, object>
      for (const [name, methods] of Object.entries(module))
        if (name.endsWith('Methods')) declared.push(...Object.entries(methods))
    }
    expect(declared.map(([name]) => name).sort()).toEqual(Object.keys(controlMethods).sort())
  })
})

describe('force-leave', () => {
  it('removes a failed member by name', async () => {
    const { ask, removed } = setUp([
      member('db1', { local: true }),
      member('db3', { state: 'failed' }),
    ])
    expect(await ask({ method: 'force-leave', member: 'db3' })).toEqual({
      peerId: '12D3KooWsamedb3',
      name: 'db3',
      wasGone: false,
    })
    expect(removed).toEqual(['12D3KooWsamedb3'])
  })

  it('does nothing for a member that was removed', async () => {
    const { ask, removed } = setUp([member('db3', { state: 'left', removedBy: 'db1' })])
    expect([await ask({ method: 'force-leave', member: 'db3' }), removed]).toEqual([
      { peerId: '12D3KooWsamedb3', name: 'db3', wasGone: true },
      [],
    ])
  })

  it('prefers a failed member to one with the same name that has left', async () => {
    const { ask, removed } = setUp([
      member('db3', {
        state: 'left',
        record: recordView(createTestRecord('12D3KooWearlier', { name: 'db3' })),
      }),
      member('db3', { state: 'failed' }),
    ])
    expect([await ask({ method: 'force-leave', member: 'db3' }), removed]).toEqual([
      { peerId: '12D3KooWsamedb3', name: 'db3', wasGone: false },
      ['12D3KooWsamedb3'],
    ])
    expect(await ask({ method: 'force-leave', member: '12D3KooWearlier' })).toMatchObject({
      wasGone: false,
    })
  })

  it('refuses an ambiguous name of members that have left', async () => {
    const { ask } = setUp([
      member('db3', { state: 'left' }),
      member('db3', {
        state: 'left',
        record: recordView(createTestRecord('12D3KooWearlier', { name: 'db3' })),
      }),
    ])
    await expect(ask({ method: 'force-leave', member: 'db3' })).rejects.toMatchObject({
      code: 'ERR_MEMBER_UNKNOWN',
      message:
        '2 members are called "db3": 12D3KooWsamedb3 (db3, left), 12D3KooWearlier (db3, left)',
    })
    expect(await ask({ method: 'force-leave', member: '12D3KooWearlier' })).toEqual({
      peerId: '12D3KooWearlier',
      name: 'db3',
      wasGone: false,
    })
  })

  it('suggests the failed member when a living one has the same name', async () => {
    const { ask } = setUp([
      member('db3'),
      member('db3~rlier', {
        state: 'failed',
        record: recordView(createTestRecord('12D3KooWearlier', { name: 'db3' })),
      }),
    ])
    await expect(ask({ method: 'force-leave', member: 'db3' })).rejects.toMatchObject({
      code: 'ERR_MEMBER_ALIVE',
      message: 'db3 is alive; only a failed member can be removed, such as db3~rlier',
    })
  })

  it.each<[string, Partial<MemberView>, string, string]>([
    ['alive', {}, 'db3 is alive; only a failed member can be removed', 'Run rdb stop on its host'],
    ['suspect', { state: 'suspect' }, 'db3 is suspect;', 'Wait until it is alive or failed'],
    [
      'returning',
      { state: 'failed', probationUntilWallMs: 9 },
      'db3 is responding again;',
      'Run rdb stop on its host',
    ],
    ['this node', { local: true }, 'db3 is the local node', 'Run rdb stop'],
  ])('is refused for a member that is %s', async (_what, changes, message, nextStep) => {
    const { ask, removed } = setUp([member('db3', changes)])
    await expect(ask({ method: 'force-leave', member: 'db3' })).rejects.toMatchObject({
      code: 'ERR_MEMBER_ALIVE',
      message: expect.stringContaining(message) as string,
      nextStep: expect.stringContaining(nextStep) as string,
    })
    expect(removed).toEqual([])
  })

  it('is refused for an unknown member, and before the node has joined', async () => {
    await expect(
      setUp([member('db3')]).ask({ method: 'force-leave', member: 'db4' }),
    ).rejects.toMatchObject({ code: 'ERR_MEMBER_UNKNOWN' })
    await expect(
      setUp([member('db3', { state: 'failed' })], false).ask({
        method: 'force-leave',
        member: 'db3',
      }),
    ).rejects.toMatchObject({ code: 'ERR_DRAINING' })
  })
})

describe('other requests', () => {
  it('report running queries when a leave begins', async () => {
    const { ask, left } = setUp()
    expect(await ask({ method: 'leave' })).toEqual({
      pid: process.pid,
      name: 'db1',
      inFlight: 3,
      drainMs: 10_000,
    })
    expect(left).toEqual(['rdb leave'])
  })

  it('ask other members for reachability only when requested', async () => {
    const { ask } = setUp()
    expect(await ask({ method: 'reachability', mesh: false })).toEqual({
      name: 'db1',
      peerId: 'a',
      paths: [],
      mesh: null,
    })
    expect(await ask({ method: 'reachability', mesh: true })).toMatchObject({
      mesh: { answered: 1 },
    })
  })

  it('start the event stream with known members, accusers first', async () => {
    const { control } = setUp([
      member('db2', { state: 'suspect', suspectedBy: ['db1', 'db4'] }),
      member('db3', { state: 'left' }),
    ])
    const events: MemberEventView[] = []
    for await (const event of control(
      { method: 'events', snapshot: true },
      new AbortController().signal,
    ) as AsyncIterable<MemberEventView>)
      events.push(event)
    expect(events).toMatchObject([
      {
        type: 'member-suspected',
        name: 'db2',
        from: 'db1',
        suspectedBy: 'db1',
        confirmedBy: ['db4'],
      },
    ])
  })

  it('omit the original source from events about known members', async () => {
    const { control } = setUp([
      member('db2', { suspectedBy: ['db1'] }),
      member('db3', { state: 'failed' }),
    ])
    const texts: string[] = []
    for await (const event of control(
      { method: 'events', snapshot: true },
      new AbortController().signal,
    ) as AsyncIterable<MemberEventView>)
      texts.push(eventText(event))
    expect(texts).toEqual(['db2 is a known member, alive', 'db3 failed: before this watch began'])
  })
})

describe('requests', () => {
  it.each<[object, ControlRequest]>([
    [{ method: 'rtt' }, { method: 'rtt', from: null, to: null }],
    [
      { method: 'rtt', from: 'a' },
      { method: 'rtt', from: 'a', to: null },
    ],
    [
      { method: 'rtt', from: 'a', to: 'b' },
      { method: 'rtt', from: 'a', to: 'b' },
    ],
    [{ method: 'reachability' }, { method: 'reachability', mesh: false }],
    [
      { method: 'monitor', level: 'warn' },
      { method: 'monitor', level: 'warn' },
    ],
    [
      { method: 'force-leave', member: 'db3' },
      { method: 'force-leave', member: 'db3' },
    ],
    [{ method: 'leave', more: 1 }, { method: 'leave' }],
  ])('%j', (sent, request) => {
    expect(readControlRequest(JSON.stringify(sent))).toEqual(request)
  })

  it.each([
    { method: 'rtt', to: 'b' },
    { method: 'rtt', from: 7 },
    { method: 'monitor', level: 'trace' },
    { method: 'monitor' },
    { method: 'force-leave' },
    { method: 'force-leave', member: 'x'.repeat(129) },
  ])('refuses %j', (sent) => {
    expect(() => readControlRequest(JSON.stringify(sent))).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID' }) as Error,
    )
  })
})
