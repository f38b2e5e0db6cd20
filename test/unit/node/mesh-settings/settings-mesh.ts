/**
 * Nodes with settings of the whole mesh, which are connected by calls. Options, files, signatures
 * and the agreed state are real.
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import type { KnownGroup } from '../../../../src/coordination/group/group-file.ts'
import type { RequestHandler } from '../../../../src/mesh/transport/libp2p/streams/request.ts'
import { presentSettings } from '../../../../src/node/mesh-settings/core/records.ts'
import { createRandom } from '../../../../src/base/core/random.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { MESH_OPTION_KEYS } from '../../../../src/node/mesh-settings/apply-settings.ts'
import { type NodeOptions, parseOwnOptions } from '../../../../src/node/config/options.ts'
import { Reloading } from '../../../../src/node/control/reloading.ts'
import { optionsAtStart } from '../../../../src/node/mesh-settings/at-start.ts'
import {
  type MeshSettingsPlane,
  openMeshSettings,
} from '../../../../src/node/mesh-settings/open-mesh-settings.ts'
import type { MeshSettingsView } from '../../../../src/node/mesh-settings/views.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog, type RecordingLog } from '../../../support/log.ts'
import { MemoryCoordination } from '../../../support/memory-coordination.ts'

export interface SettingsNode {
  readonly peerId: string
  readonly plane: MeshSettingsPlane
  readonly log: RecordingLog
  readonly group: KnownGroup | null
  options: NodeOptions
  /** Databases opened for the mesh, with their paths. */
  readonly served: Map<string, string>
  set(key: string, value: string | null, ifVersion?: number): Promise<MeshSettingsView>
}

export class SettingsMesh {
  readonly nodes = new Map<string, SettingsNode & { readonly handler: RequestHandler }>()
  readonly folder: string
  readonly clock = new VirtualClock()
  coordination = new MemoryCoordination(this.clock)
  /** The group of nodes that start; null without one. */
  group: KnownGroup | null = groupOf('first')
  /** Returns whether peers.settings of the node `at` refuses the peer. */
  refuses: (at: string, peerId: string) => boolean = () => false

  private constructor(folder: string) {
    this.folder = folder
  }

  static async create(): Promise<SettingsMesh> {
    return new SettingsMesh(await mkdtemp(join(tmpdir(), 'reedbase-settings-')))
  }

  async close(): Promise<void> {
    for (const name of [...this.nodes.keys()]) await this.stop(name)
    await rm(this.folder, { recursive: true })
  }

  /** Founds another group, without any settings, for nodes that start from now on. */
  foundAnother(id: string): void {
    this.group = groupOf(id)
    this.coordination = new MemoryCoordination(this.clock)
  }

  async stop(name: string): Promise<void> {
    await this.nodes.get(name)?.plane.stop()
    this.nodes.delete(name)
  }

  /** Starts or restarts a node with these options of its own. */
  async start(name: string, own: object = {}): Promise<SettingsNode> {
    const { nodes, clock, coordination, group, folder } = this
    const dataDir = join(folder, name)
    await mkdir(dataDir, { recursive: true })
    const identity = await identityOf(name)
    const peerId = identity.publicKey.toString()
    const log = createRecordingLog()
    const { options, ...known } = await optionsAtStart(parseOwnOptions(own, '/'), dataDir, log)
    const settings = presentSettings(known.knownSettings.records)
    const reloading = new Reloading({ own: known.own, configuration: null, settings, log })
    const served = new Map<string, string>()
    let handler: RequestHandler = () => new Uint8Array(0)
    const plane = await openMeshSettings({
      ...known,
      dataDir,
      identity,
      clock,
      random: createRandom(1),
      log,
      reloading,
      options,
      checkDatabase: (database) => {
        if (![...nodes.values()].some((node) => node.served.has(database)))
          throw new MeshError('ERR_DATABASE_UNKNOWN', `no node serves ${database}`)
      },
      coordination: {
        agreement: coordination.join(peerId),
        group: { belonging: { group } },
        rivals: () =>
          new Set(
            [...nodes.values()].filter((node) => node.group !== group).map((node) => node.peerId),
          ),
      },
      engines: { engines: { has: (name) => served.has(name), get: () => undefined } },
      databaseRouting: {
        ownOf: () => ({ thresholds: {}, strategy: null }),
        share: () => undefined,
      },
      following: {
        unfollow: () => {
          throw new Error('no database is followed')
        },
      },
      registry: {
        get: () => undefined,
        register: ({ name: database, entry: { path = '' } }) => {
          if (path.startsWith('/nowhere'))
            return Promise.reject(new MeshError('ERR_DATABASE_PATH', `${path} does not exist`))
          served.set(database, path)
          return Promise.resolve({} as never)
        },
        unregister: async function* ({ name: database }) {
          served.delete(database)
          yield await Promise.resolve({ kind: 'done', view: {} as never } as const)
        },
      },
      membership: {
        self: { peerId, name },
        nameOf: (other) => [...nodes].find(([, node]) => node.peerId === other)?.[0] ?? name,
        access: { isAllowed: () => true },
        permissions: { allows: (_action, [from = '']) => !this.refuses(name, from) },
        members: {
          members: () =>
            [...nodes.values()]
              .filter((node) => node.peerId !== peerId)
              .map((node) => ({ state: 'alive', signed: { record: node } }) as never),
        },
        mesh: {
          hasCurrentKey: () => true,
          onRequest: (_protocol, _bytesMax, answer) => {
            handler = answer
            return Promise.resolve()
          },
          request: async (to, _protocol, bytes) =>
            await [...nodes.values()].find((node) => node.peerId === to)!.handler(peerId, bytes),
        },
      },
    })
    const node: SettingsNode & { handler: RequestHandler } = {
      peerId,
      plane,
      log,
      group,
      options,
      served,
      handler: (from, bytes) => handler(from, bytes),
      set: (key, value, ifVersion) =>
        plane.service.change({ key, value, ifVersion: ifVersion ?? null, by: 'ann' }),
    }
    reloading.add(MESH_OPTION_KEYS, (changed) => ({
      apply: () => {
        node.options = changed
      },
    }))
    nodes.set(name, node)
    await plane.start()
    await settle()
    return node
  }
}

function groupOf(id: string): KnownGroup {
  return { id, replaced: [], voters: [], voterId: null }
}

async function identityOf(name: string) {
  return await generateKeyPairFromSeed('Ed25519', Buffer.alloc(32, name))
}

/** Returns `node: kind` for each exception. */
export function exceptionsOf({ settings }: MeshSettingsView): string[] {
  return settings.flatMap(({ exceptions }) =>
    exceptions.map(({ node, kind }) => `${node}: ${kind}`),
  )
}
