import { describe, expect, it } from 'vitest'
import {
  type RoleReport,
  PrimaryChoice,
  type PrimaryMemory,
  START_HOLD_MS,
} from '../../../../../src/databases/writer/core/primary-choice.ts'
import type { ServerReport } from '../../../../../src/mesh/membership/core/types.ts'

type State = ServerReport['state']

/** A server as its node reports it. `start` identifies the run of its process. */
function server(state: State, timeline: number, start: number, system = 'prod'): ServerReport {
  return { state, timeline, startedUs: start, system }
}

/** A mesh whose nodes tell each other everything at once, unless one is cut off. */
class Mesh {
  nowMs = 1_000
  readonly nodes = new Map<string, PrimaryChoice>()
  readonly servers = new Map<string, ServerReport | null>()
  readonly cutOff = new Set<string>()

  start(name: string, report: ServerReport | null, memory: PrimaryMemory | null = null): void {
    this.nodes.set(name, new PrimaryChoice(name, memory))
    this.servers.set(name, report)
    this.#tellSelf(name)
    this.gossip()
    this.nodes.get(name)?.handleJoined(this.nowMs)
    this.gossip()
  }

  set(name: string, report: ServerReport | null): void {
    this.nowMs += 10
    this.servers.set(name, report)
    this.#tellSelf(name)
    this.gossip()
  }

  stop(name: string): PrimaryMemory | null {
    this.nowMs += 10
    const memory = this.nodes.get(name)?.memory ?? null
    this.nodes.delete(name)
    for (const node of this.nodes.values()) node.handleGone(this.nowMs, name)
    return memory
  }

  gossip(): void {
    // Three rounds carry news of news.
    for (let round = 0; round < 3; round++)
      for (const [from, { inUse }] of this.nodes)
        for (const [to, node] of this.nodes)
          if (from !== to && !this.cutOff.has(from) && !this.cutOff.has(to))
            node.handleCopy(this.nowMs, { ...this.#report(from), inUse })
  }

  /** Whose server takes writes, as each node sees it. */
  get writers(): string[] {
    return [...this.nodes].map(
      ([name, node]) =>
        `${name}: ${[...this.servers.keys()].filter((peer) => node.takesWrites(peer)).join(' ')}`,
    )
  }

  #report(name: string): RoleReport {
    return { peerId: name, name, server: this.servers.get(name) ?? null, inUse: null }
  }

  #tellSelf(name: string): void {
    this.nodes.get(name)?.handleCopy(this.nowMs, this.#report(name))
  }
}

/** `a` is the primary, `b` and `c` its replicas. */
function threeNodes(): Mesh {
  const mesh = new Mesh()
  mesh.start('a', server('primary', 1, 1))
  mesh.start('b', server('standby', 1, 2))
  mesh.start('c', server('standby', 1, 3))
  return mesh
}

describe('the choice of the primary', () => {
  it('follows a promoted replica, and refuses the old primary that comes back', () => {
    const mesh = threeNodes()
    expect(mesh.writers).toEqual(['a: a', 'b: a', 'c: a'])
    mesh.set('a', null)
    expect(mesh.nodes.get('c')?.isPrimaryUp).toBe(false)
    mesh.set('b', server('primary', 2, 2))
    expect(mesh.writers).toEqual(['a: b', 'b: b', 'c: b'])
    mesh.set('a', server('primary', 1, 9))
    expect(mesh.writers).toEqual(['a: b', 'b: b', 'c: b'])
    expect(mesh.nodes.get('c')?.refusalOf('a')).toBe('replaced')
    // Rejoined as a replica, it may take over again.
    mesh.set('a', server('standby', 2, 10))
    mesh.set('b', null)
    mesh.set('a', server('primary', 3, 10))
    expect(mesh.writers).toEqual(['a: a', 'b: a', 'c: a'])
  })

  it.each([
    ['restored copy with a higher timeline', server('primary', 7, 8), 'stranger'],
    ['restored copy with the same timeline', server('primary', 1, 8), 'twin'],
    ['server of another system', server('primary', 1, 8, 'other'), 'other-system'],
  ])('refuses a %s, also after the primary has died', (_, report, refusal) => {
    const mesh = threeNodes()
    mesh.start('d', report)
    expect(mesh.writers).toEqual(['a: a', 'b: a', 'c: a', 'd: a'])
    mesh.set('a', null)
    for (const node of mesh.nodes.values()) expect(node.refusalOf('d')).toBe(refusal)
    mesh.set('b', server('primary', 8, 2))
    expect(mesh.writers.every((writer) => writer.endsWith(': b'))).toBe(true)
  })

  it('refuses a copy that only replayed an archive, and one restored in the place of a replica', () => {
    const mesh = threeNodes()
    mesh.start('d', server('recovering', 1, 8))
    mesh.set('d', server('primary', 2, 8))
    expect(mesh.nodes.get('a')?.refusalOf('d')).toBe('stranger')
    mesh.set('c', null)
    mesh.set('c', server('primary', 2, 33))
    expect(mesh.nodes.get('b')?.refusalOf('c')).toBe('stranger')
    mesh.set('a', null)
    expect(mesh.writers).toEqual(['a: ', 'b: ', 'c: ', 'd: '])
  })

  it('chooses one of two replicas that were promoted at once', () => {
    const mesh = threeNodes()
    mesh.set('a', null)
    mesh.cutOff.add('c')
    mesh.set('b', server('primary', 2, 2))
    mesh.set('c', server('primary', 2, 3))
    expect(mesh.writers).toEqual(['a: b', 'b: b', 'c: c'])
    mesh.cutOff.clear()
    mesh.gossip()
    expect(mesh.writers).toEqual(['a: b', 'b: b', 'c: b'])
    expect(mesh.nodes.get('c')?.refusalOf('c')).toBe('twin')
  })

  it('tells a node that joins after the failover, whoever it hears first', () => {
    const mesh = threeNodes()
    mesh.set('a', null)
    mesh.set('b', server('primary', 2, 2))
    mesh.set('a', server('primary', 1, 9))
    mesh.start('e', null)
    expect(mesh.writers.at(-1)).toBe('e: b')
    const reports = ['a', 'b', 'c'].map((name) => ({
      peerId: name,
      name,
      server: mesh.servers.get(name) ?? null,
      inUse: mesh.nodes.get(name)?.inUse ?? null,
    }))
    for (const order of permutations(reports)) {
      const newcomer = new PrimaryChoice('f')
      for (const report of order) newcomer.handleCopy(5_000, report)
      expect(newcomer.refusalOf('a')).toBe('replaced')
      expect(newcomer.refusalOf('b')).toBeNull()
    }
  })
})

describe('restarts', () => {
  it('the old primary takes no write when the whole mesh starts at once after a failover', () => {
    const before = threeNodes()
    const old = before.stop('a')
    before.set('b', server('primary', 2, 2))
    const memories = { b: before.stop('b'), c: before.stop('c') }
    const mesh = new Mesh()
    mesh.start('a', server('primary', 1, 11), old)
    // Alone, it waits for the replicas that it knows.
    expect(mesh.nodes.get('a')?.refusalOf('a')).toBe('starting')
    mesh.start('c', server('standby', 2, 13), memories.c)
    mesh.start('b', server('primary', 2, 12), memories.b)
    expect(mesh.writers).toEqual(['a: b', 'c: b', 'b: b'])
  })

  it('a primary that finds nobody takes writes after a while', () => {
    const memory = threeNodes().stop('a')
    const node = new PrimaryChoice('a', memory)
    const self = { peerId: 'a', name: 'a', server: server('primary', 1, 11), inUse: null }
    node.handleCopy(1_000, self)
    node.handleJoined(1_000)
    expect(node.nextDeadlineMs()).toBe(1_000 + START_HOLD_MS)
    node.handleTimeout(1_000 + START_HOLD_MS - 1)
    expect(node.refusalOf('a')).toBe('starting')
    node.handleTimeout(1_000 + START_HOLD_MS)
    expect(node.refusalOf('a')).toBeNull()
  })

  it('a replica that was promoted while all nodes were down takes over', () => {
    const before = threeNodes()
    const [a, b] = [before.stop('a'), before.stop('b')]
    const mesh = new Mesh()
    mesh.start('b', server('primary', 2, 12), b)
    mesh.start('a', server('primary', 1, 11), a)
    expect(mesh.writers).toEqual(['b: b', 'a: b'])
  })

  it('a node without its data folder comes back under its name, with its server', () => {
    const mesh = threeNodes()
    mesh.stop('a')
    mesh.servers.delete('a')
    const report = server('primary', 1, 99)
    for (const node of mesh.nodes.values()) {
      node.handleCopy(9_000, { peerId: 'a2', name: 'a', server: report, inUse: null })
      expect(node.refusalOf('a2')).toBeNull()
    }
  })
})

describe('servers at one address', () => {
  it('several nodes may stand before one server, also after its restart', () => {
    const mesh = threeNodes()
    mesh.start('a2', server('primary', 1, 1))
    expect(mesh.writers.at(-1)).toBe('a2: a a2')
    mesh.stop('a')
    mesh.set('a2', server('primary', 1, 21))
    expect(mesh.writers.at(-1)).toBe('a2: a2')
  })

  it('an address that moves to the promoted server is followed, and not back', () => {
    const mesh = new Mesh()
    mesh.start('a', server('primary', 1, 1))
    mesh.set('a', server('primary', 2, 2))
    expect(mesh.writers).toEqual(['a: a'])
    mesh.set('a', server('primary', 1, 1))
    expect(mesh.nodes.get('a')?.refusalOf('a')).toBe('replaced')
  })

  it('an upgraded server has a new system, unless a replica of the old one is left', () => {
    const mesh = new Mesh()
    mesh.start('a', server('primary', 4, 1))
    mesh.set('a', server('primary', 1, 2, 'upgraded'))
    expect(mesh.writers).toEqual(['a: a'])
    const replicated = threeNodes()
    replicated.set('a', server('primary', 1, 2, 'upgraded'))
    expect(replicated.nodes.get('b')?.refusalOf('a')).toBe('other-system')
    expect(replicated.nodes.get('a')?.choose(50_000, 'a')).toBe(true)
    replicated.gossip()
    expect(replicated.writers).toEqual(['a: a', 'b: a', 'c: a'])
  })

  it('follows a service that fails over without a new timeline', () => {
    const mesh = new Mesh()
    mesh.start('a', server('primary', 1, 1))
    mesh.start('b', server('recovering', 1, 2))
    mesh.set('a', server('recovering', 1, 3))
    mesh.set('b', server('primary', 1, 2))
    expect(mesh.writers).toEqual(['a: b', 'b: b'])
  })

  it('judges no server that does not report its history', () => {
    const node = new PrimaryChoice('a')
    node.handleCopy(1, { peerId: 'a', name: 'a', server: null, inUse: null })
    node.handleCopy(1, { peerId: 'b', name: 'b', server: null, inUse: null })
    expect([node.refusalOf('a'), node.refusalOf('b'), node.memory]).toEqual([null, null, null])
    expect(node.choose(2, 'a')).toBe(false)
  })
})

function permutations<T>(items: readonly T[]): T[][] {
  return items.length < 2
    ? [[...items]]
    : items.flatMap((item, index) =>
        permutations(items.toSpliced(index, 1)).map((rest) => [item, ...rest]),
      )
}

describe('a node that lists servers', () => {
  const claim = {
    system: 'prod',
    timeline: 1,
    peerId: 'gone',
    name: 'gone',
    sinceMs: 1,
    foundedMs: 1,
    term: 0,
  }
  const tell = (choice: PrimaryChoice, reports: ServerReport[]) => {
    for (const [at, report] of reports.entries())
      choice.handleCopy(5, { peerId: `db:${at}`, name: `db:${at}`, server: report, inUse: null })
    choice.handleJoined(5)
    choice.chooseAmongListed(5)
    return reports.flatMap((_, at) => (choice.takesWrites(`db:${at}`) ? at : []))
  }

  it.each([
    [
      'an old primary',
      [server('primary', 1, 1), server('primary', 2, 2), server('standby', 2, 3)],
      [1],
    ],
    [
      'one of two that could be the primary',
      [server('primary', 2, 1), server('primary', 1, 2), server('standby', 1, 3)],
      [],
    ],
    ['a primary that its replica has left', [server('primary', 1, 1), server('standby', 2, 3)], []],
  ])('does not begin with %s', (_, reports, writers) => {
    expect(tell(new PrimaryChoice('app'), reports)).toEqual(writers)
  })

  it('heeds a promotion that a member has seen, until an operator chooses', () => {
    const choice = new PrimaryChoice('app')
    choice.handlePromotion({ database: 'shop', system: 'prod', timeline: 2, term: 0, foundedMs: 1 })
    const [old, promoted] = [server('primary', 1, 1), server('primary', 2, 2)]
    expect(tell(choice, [old])).toEqual([])
    expect(tell(choice, [old, promoted])).toEqual([1])
    choice.choose(6, 'db:0')
    expect(tell(choice, [old, promoted])).toEqual([0])
  })

  it('follows a promotion, and remembers it', () => {
    const choice = new PrimaryChoice('app')
    tell(choice, [server('primary', 1, 1), server('standby', 1, 2)])
    expect(tell(choice, [server('primary', 1, 1), server('primary', 2, 2)])).toEqual([1])
    expect(tell(new PrimaryChoice('app', choice.memory), [server('primary', 1, 9)])).toEqual([])
  })

  it('uses the primary of a node that has left, unless it has a twin', () => {
    const choice = new PrimaryChoice('app')
    choice.handleCopy(5, { peerId: 'b', name: 'b', server: server('standby', 1, 7), inUse: claim })
    expect(tell(choice, [server('primary', 1, 1)])).toEqual([0])
    expect(tell(choice, [server('primary', 1, 1), server('primary', 1, 2)])).toEqual([])
  })
})

describe('a listed primary that was upgraded, rebuilt or moved', () => {
  /** A report with the end of its WAL. */
  type Seen = readonly [ServerReport, number] | 'stopped' | 'silent' | 'unlisted'
  const see = (choice: PrimaryChoice, ...all: Seen[]): number[] => {
    const states = all.flatMap((seen, at) => {
      const peerId = `db:${at}`
      if (seen === 'unlisted') choice.handleGone(5, peerId)
      const [report, lsn] = typeof seen === 'string' ? [null, 0] : seen
      const wal = { lsn: BigInt(lsn), atMs: 0 }
      return seen === 'unlisted'
        ? []
        : { peerId, server: report, wal, isStopped: seen === 'stopped' }
    })
    choice.handleListed(states)
    for (const state of states) choice.handleCopy(5, { ...state, name: state.peerId, inUse: null })
    choice.handleJoined(5)
    choice.chooseAmongListed(5)
    return all.flatMap((_, at) => (choice.takesWrites(`db:${at}`) ? at : []))
  }
  const primary: Seen = [server('primary', 2, 1), 100]
  const replica: Seen = [server('standby', 2, 2), 100]
  const upgraded: Seen = [server('primary', 1, 3, 'new'), 200]
  const empty: Seen = [server('primary', 1, 3, 'new'), 10]
  const restored: Seen = [server('primary', 3, 3), 50]
  const running = (): PrimaryChoice => {
    const choice = new PrimaryChoice('app')
    see(choice, primary, replica)
    return choice
  }
  const restarted = (choice: PrimaryChoice): PrimaryChoice =>
    new PrimaryChoice('app', choice.memory)

  it.each<[string, Seen[], number[]]>([
    ['an upgrade beside a stopped replica', [upgraded, 'stopped'], [0]],
    ['an upgrade beside a rebuilt replica', [upgraded, [server('standby', 1, 4, 'new'), 200]], [0]],
    ['an upgrade at a new address', ['unlisted', 'stopped', upgraded], [2]],
    ['a restart at a new address', ['unlisted', replica, [server('primary', 2, 3), 101]], [2]],
    ['a restore beside a stopped replica', [restored, 'stopped'], [0]],
    [
      'the promotion of a lagging replica',
      ['stopped', [server('primary', 3, 2), 100], [server('standby', 2, 4), 150]],
      [1],
    ],
    ['an empty server beside a live replica', [empty, replica], []],
    ['an empty server beside a silent replica', [empty, 'silent'], []],
    ['an empty server while the primary is stopped', ['stopped', empty], []],
    ['an empty server at a new address', ['unlisted', replica, empty], []],
    ['a restore beside a live replica', [restored, replica], []],
    ['an old snapshot beside a live replica', [[server('primary', 2, 3), 50], replica], []],
    ['a restore at a new address', ['unlisted', replica, [server('primary', 3, 3), 200]], []],
    [
      'an old primary once the new one is unlisted',
      ['unlisted', [server('primary', 1, 3), 200]],
      [],
    ],
  ])('judges %s, also after a restart of the node', (_, seen, writers) => {
    expect(see(running(), ...seen)).toEqual(writers)
    expect(see(restarted(running()), ...seen)).toEqual(writers)
  })

  it('stops writing to an empty server when a replica returns, but not to an upgraded one', () => {
    for (const [next, writers] of [
      [empty, []],
      [upgraded, [0]],
    ] as const) {
      const choice = running()
      expect(see(choice, next, 'stopped')).toEqual([0])
      expect(see(choice, next, replica)).toEqual(writers)
      expect(see(restarted(choice), next, replica)).toEqual(writers)
    }
  })

  it('leaves a restored server for a promoted replica, unless an operator chooses it', () => {
    const [one, other] = [running(), running()]
    for (const choice of [one, other]) see(choice, restored, replica)
    expect(see(one, restored, [server('primary', 3, 2), 101])).toEqual([1])
    other.choose(6, 'db:0')
    expect(see(other, restored, replica)).toEqual([0])
  })

  it.each([[empty], [restored]])('keeps refusing while the replica restarts: %j', (wrong) => {
    const choice = running()
    for (const other of [replica, 'stopped', [server('standby', 2, 9), 90]] as const)
      expect(see(choice, wrong, other)).toEqual([])
    expect(see(choice, wrong, 'unlisted')).toEqual([0])
  })

  it("refuses a backup that starts as a replica at the primary's address", () => {
    const choice = running()
    see(choice, [server('standby', 2, 3), 50], replica)
    expect(see(choice, restored, replica)).toEqual([])
  })

  it('does not turn to a second primary when the first leaves the list', () => {
    const choice = running()
    see(choice, primary, empty)
    expect(see(choice, 'unlisted', empty)).toEqual([])
  })

  it('takes no empty server at a new node, whose replicas have lost their receivers', () => {
    expect(see(new PrimaryChoice('app'), empty, [server('recovering', 2, 2), 100])).toEqual([])
  })

  it('heeds the failovers that a member has seen, before and after an upgrade', () => {
    const seen = { database: 'shop', system: 'new', timeline: 1, term: 1, foundedMs: 5 }
    const [before, after] = [running(), running()]
    before.handlePromotion({ ...seen, system: 'prod', timeline: 3, term: 0 })
    expect(see(before, empty, 'stopped')).toEqual([])
    after.handlePromotion(seen)
    expect(see(after, upgraded, replica)).toEqual([])
    expect(see(after, upgraded, 'stopped')).toEqual([0])
    after.handlePromotion({ ...seen, timeline: 2 })
    expect(see(after, upgraded, 'stopped')).toEqual([])
  })
})

it('a DuckDB clone with the name of the primary does not replace it, also after a restart', () => {
  const inUse = {
    system: 'prod',
    timeline: 1,
    peerId: 'original',
    name: 'db',
    sinceMs: 1,
    foundedMs: 1,
    term: 0,
  }
  const copy = (peerId: string, start: number): RoleReport => ({
    ...{ peerId, name: 'db', server: server('primary', 1, start), inUse, isTimelineGranted: true },
  })
  const choice = new PrimaryChoice('clone', { inUse, replicas: [], companions: [] })
  choice.handleCopy(10, copy('clone', 2))
  choice.handleCopy(10, copy('original', 1))
  choice.handleJoined(10)
  expect(choice.refusalOf('clone')).toBe('twin')

  const restarted = new PrimaryChoice('clone', choice.memory)
  restarted.handleCopy(20, copy('clone', 3))
  restarted.handleJoined(20)
  expect([restarted.refusalOf('clone'), restarted.isClone('clone')]).toEqual(['twin', true])
  restarted.choose(30, 'clone')
  expect(restarted.takesWrites('clone')).toBe(true)
})
