import { describe, expect, it } from 'vitest'
import { databaseOfText, DATABASES_OPTION_SPECS } from '../../../../src/databases/options.ts'
import { Writer } from '../../../../src/databases/writer/writer.ts'
import type { CopyServer, DatabaseOffer } from '../../../../src/mesh/membership/core/types.ts'
import {
  copyServerFromWire,
  copyServerToWire,
} from '../../../../src/mesh/membership/wire/copy-server.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'

interface Server {
  readonly system: string
  readonly cluster?: string
  readonly group?: number
  readonly isStandby?: boolean
  readonly timeline?: number
  readonly isDown?: boolean
}

/** Nodes that start one after the other, and hear each other's announcements. */
function createMesh() {
  const clock = new VirtualClock()
  const nodes = new Map<string, { writer: Writer; server: Server | null }>()
  const offerOf = (name: string): DatabaseOffer | null => {
    const { writer, server } = nodes.get(name) ?? {}
    if (!writer || !server) return null
    const { system, cluster, group = 0, isStandby = false, timeline = 1 } = server
    const state = isStandby ? 'standby' : 'primary'
    return {
      name: 'shop',
      engine: 'postgres',
      role: isStandby || writer.isRefused(name) ? 'replica' : 'primary',
      server: {
        report:
          server.isDown === true
            ? null
            : { state, system, timeline, startedUs: name.charCodeAt(0) },
        isOrphaned: false,
        inUse: writer.inUse,
        ...(cluster !== undefined && { cluster: { id: cluster, group } }),
      },
    }
  }
  const gossip = (): void => {
    for (let round = 0; round < 3; round++)
      for (const name of nodes.keys())
        for (const { writer } of nodes.values())
          writer.handleOffer({ peerId: name, name }, offerOf(name))
  }
  return {
    /** Starts a node, or changes its server. */
    async serve(name: string, server: Server | null): Promise<void> {
      await clock.pass(10)
      const self = { peerId: name, name }
      const deps = { database: 'shop', self, memory: null, clock, log: silentLog }
      const writer =
        nodes.get(name)?.writer ??
        new Writer({ ...deps, isReady: () => true, onChange: () => undefined })
      nodes.set(name, { writer, server })
      writer.handleOffer(self, offerOf(name))
      writer.handleJoined()
      gossip()
    },
    stop(name: string): void {
      nodes.delete(name)
      for (const { writer } of nodes.values()) writer.handleOffer({ peerId: name, name }, null)
      gossip()
    },
    at: (name: string) => nodes.get(name)?.writer,
    /** The distinct views that the nodes have: the cluster, and the refused servers. */
    views: (): string[] => [
      ...new Set(
        [...nodes.values()].map(({ writer }) => {
          const refused = writer.refusedPrimaries().map((one) => `${one.peerId} ${one.refusal}`)
          return [String(writer.cluster), ...refused.sort()].join(', ')
        }),
      ),
    ],
  }
}

describe('servers that all take writes', () => {
  it.each([
    ['of their own', '2', 1],
    ['copied from one data folder', '1', 1],
    ['copied and promoted', '1', 2],
  ])('are no rivals, with systems %s', async (_, system, timeline) => {
    const mesh = createMesh()
    await mesh.serve('a', { system, timeline, cluster: 'all' })
    await mesh.serve('b', { system: '1', cluster: 'all' })
    await mesh.serve('gateway', null)
    expect(mesh.views()).toEqual(['all'])
    expect(mesh.at('b')?.inUse?.name).toBe('b')
  })

  it.each([
    ['without the setting', 'all', undefined],
    ['without Citus', 'citus-1', undefined],
    ['of another cluster', 'citus-1', 'citus-2'],
    ['without metadata', 'citus-1', 'unknown'],
  ])('refuse a later server %s, also when the first is gone', async (_, cluster, other) => {
    const mesh = createMesh()
    await mesh.serve('a', { system: '1', cluster })
    await mesh.serve('x', { system: '9', ...(other !== undefined && { cluster: other }) })
    await mesh.serve('b', { system: '2', cluster, group: 1 })
    expect(mesh.views()).toEqual([`${cluster}, x other-cluster`])
    mesh.stop('a')
    expect(mesh.views()).toEqual([`${cluster}, x other-cluster`])
  })

  it('are a single primary while only the Citus coordinator and its standbys have nodes', async () => {
    const mesh = createMesh()
    await mesh.serve('a', { system: '1', cluster: 'citus-1' })
    await mesh.serve('s', { system: '1', cluster: 'citus-1', isStandby: true })
    expect([mesh.views(), mesh.at('s')?.inUse?.name]).toEqual([['null'], 'a'])
    await mesh.serve('b', { system: '2', cluster: 'citus-1', group: 1 })
    mesh.stop('b')
    expect(mesh.views()).toEqual(['citus-1'])
  })

  it('go on when the first node restarts beside a Citus server that is down', async () => {
    const mesh = createMesh()
    await mesh.serve('a', { system: '1', cluster: 'citus-1', group: 1 })
    await mesh.serve('b', { system: '2', cluster: 'citus-1' })
    await mesh.serve('c', { system: '3', cluster: 'citus-1', group: 2 })
    await mesh.serve('a', { system: '1', isDown: true })
    await mesh.serve('gateway', null)
    expect(mesh.views()).toEqual(['citus-1'])
  })

  it('count only once the first node has the setting, too', async () => {
    const mesh = createMesh()
    await mesh.serve('a', { system: '1' })
    await mesh.serve('b', { system: '2', cluster: 'all' })
    expect(mesh.views()).toEqual(['null, b other-system'])
    await mesh.serve('a', { system: '1', cluster: 'all' })
    expect(mesh.views()).toEqual(['all'])
    expect(mesh.at('b')?.inUse?.system).toBe('2')
  })

  it('each have their own standbys, whose promotion replaces only their primary', async () => {
    const mesh = createMesh()
    await mesh.serve('a', { system: '1', cluster: 'all' })
    await mesh.serve('b', { system: '2', cluster: 'all' })
    await mesh.serve('s', { system: '2', isStandby: true })
    expect([mesh.at('a')?.isMember('s'), mesh.at('s')?.inUse?.name]).toEqual([true, 'b'])
    await mesh.serve('s', { system: '2', cluster: 'all', timeline: 2 })
    expect(mesh.views()).toEqual(['all, b replaced'])
  })

  it('are announced with their cluster, which must be well-formed', () => {
    const author = { peerId: 'a', name: 'a' }
    const cluster = { id: 'all', group: 3 }
    const server: CopyServer = { report: null, isOrphaned: false, inUse: null, cluster }
    const sent = copyServerToWire(server, author)
    expect(copyServerFromWire(sent, author)).toEqual(server)
    expect(copyServerFromWire({ ...sent, cluster: 'a b' }, author)).toBeNull()
  })

  it.each([
    ['shop=./shop.duckdb,writers=all', 'needs PostgreSQL servers'],
    ['shop=postgres://db/shop,writers=all,consistency=strong', 'remove consistency=strong'],
  ])('cannot be set as %s', (text, problem) => {
    const { form } = DATABASES_OPTION_SPECS.databases
    expect(form.problemOf?.(databaseOfText(text))).toContain(problem)
  })
})
