/** A machine with a disk, and the node on it: the product's planes for databases and copies. */
import './system-calls.ts'
import { MeshError } from '../../../src/base/errors.ts'
import type { Database } from '../../../src/databases/database.ts'
import { openDatabases } from '../../../src/databases/open-databases.ts'
import {
  openReplication,
  type Replication,
} from '../../../src/databases/replication/open-replication.ts'
import { copyFolderOf } from '../../../src/databases/replication/paths.ts'
import { type CopySettings, Replica } from '../../../src/databases/replication/replica.ts'
import { ReplicatedEngine } from '../../../src/databases/replication/replicated-engine.ts'
import type { Policy } from '../../../src/databases/replication/takeover/core/record.ts'
import {
  openTakeover,
  type Takeover,
} from '../../../src/databases/replication/takeover/open-takeover.ts'
import {
  type ChangePolicy,
  openPolicyChanges,
} from '../../../src/databases/replication/takeover/open-policy-changes.ts'
import type { RemoteEngine } from '../../../src/engines/processes/remote-engine.ts'
import { newFile } from './database-file.ts'
import { Disk } from './disk.ts'
import { SimulatedEngine } from './engine.ts'
import type { Judge } from './judge.ts'
import type { Cluster } from '../processes/cluster.ts'
import type { SimulatedMembership } from '../processes/membership.ts'
import { Process } from '../processes/scheduler.ts'

// The product loads these on demand, which takes real time.
import '../../../src/databases/replication/follower/follower.ts'
import '../../../src/databases/replication/handover/handovers.ts'
import '../../../src/databases/replication/source/open-source.ts'
import '../../../src/databases/replication/takeover/policy-changes.ts'
import '../../../src/databases/replication/takeover/sides.ts'
import '../../../src/databases/replication/takeover/writer-lease.ts'

export const DATABASE = 'shop'
/** A service manager starts a node again that has failed to start. */
const RESTART_MS = 1_000

export interface RunningNode {
  readonly process: Process
  readonly membership: SimulatedMembership
  readonly replica: Replica
  readonly engine: ReplicatedEngine
  readonly database: Database
  readonly replication: Replication
  readonly takeover: Takeover
  readonly changePolicy: ChangePolicy
  readonly close: () => Promise<void>
}

export class Host {
  readonly name: string
  readonly disk: Disk
  /** Null while no node runs, and during its start. */
  node: RunningNode | null = null
  readonly #cluster: Cluster
  readonly #judge: Judge
  readonly #settings: CopySettings
  /** Streams of a host without power are reset only when it is back. */
  #silent: Process | null = null

  /** @param policy the settings of the first primary; null for a follower */
  constructor(cluster: Cluster, judge: Judge, name: string, policy: Policy | undefined | null) {
    const disk = new Disk(cluster.scheduler, name)
    this.#cluster = cluster
    this.#judge = judge
    this.name = name
    this.disk = disk
    const path = `${disk.path}/${DATABASE}.duckdb`
    const common = { path, tables: {}, strict: false } as unknown as CopySettings
    this.#settings =
      policy === null
        ? { ...common, role: 'replica', follow: { bandwidthBytes: null } }
        : { ...common, role: 'primary', follow: undefined, takeover: policy }
    disk.makeFolders(this.#dataDir)
    if (policy !== null) {
      disk.write(disk.make(path), newFile())
      disk.sync(disk.get(path))
    }
    disk.sync(disk.get(disk.path))
  }

  get folder(): string {
    return copyFolderOf(this.#dataDir, DATABASE)
  }

  /** The path that the settings name. */
  get path(): string {
    return this.#settings.path
  }

  get isUp(): boolean {
    return this.disk.process?.isAlive === true
  }

  start(): void {
    if (this.isUp) return
    const { scheduler, network } = this.#cluster
    if (this.#silent !== null) network.reset(this.#silent)
    const process = (this.disk.process = new Process(scheduler, this.name))
    scheduler.note(`${this.name} starts`)
    this.#open(process).catch((error: unknown) => {
      if (this.disk.failure === null && !(error instanceof MeshError)) return scheduler.fail(error)
      scheduler.note(`${this.name} does not start: ${(error as Error).message}`)
      this.kill()
      scheduler.after(RESTART_MS, () => this.start())
    })
  }

  kill(): void {
    const { process } = this.disk
    if (process?.isAlive !== true) return
    this.#cluster.scheduler.note(`${this.name} ends`)
    process.isAlive = false
    this.node = null
    this.#cluster.network.reset(process)
  }

  cutPower(): void {
    const { process } = this.disk
    this.#cluster.scheduler.note(`${this.name} loses power`)
    if (process?.isAlive === true) {
      process.isAlive = false
      this.#silent = process
    }
    this.node = null
    this.disk.cutPower()
  }

  /** Stops the node as `rdb stop` does, or as a restart does. */
  async stop(isRestart: boolean): Promise<void> {
    const { node } = this
    if (node === null) return
    if (isRestart) await node.replication.lendWrites(true)
    await Promise.all([node.takeover.retire(), node.replication.leaveWrites(isRestart)])
    if (this.node !== node) return
    this.node = null
    await node.close()
    this.kill()
  }

  get #dataDir(): string {
    return `${this.disk.path}/data`
  }

  async #open(process: Process): Promise<void> {
    const { scheduler } = this.#cluster
    const judge = this.#judge
    const { disk } = this
    const log = this.#cluster.logOf(this.name)
    const replica: Replica = await Replica.open(this.#settings, {
      database: DATABASE,
      folder: this.folder,
      neighbours: new Set(),
      makeEngine: (files, gate) => {
        const epoch = (): number => replica.source?.history.epoch ?? 1
        const deps = { files, gate, disk, process, scheduler, judge, epoch }
        return new SimulatedEngine(deps) as unknown as RemoteEngine
      },
      clock: process,
      log,
    })
    const engine = new ReplicatedEngine(replica, { classify: () => Promise.resolve('read') })
    const { membership, planes: lower } = this.#cluster.planesOf(process, engine)
    const planes = { ...lower, dataDir: this.#dataDir }
    const databases = await openDatabases(planes)
    const replication = await openReplication({ ...planes, databases })
    const coordination = this.#cluster.coordination.planeOf(process)
    const takeover = await openTakeover({ ...planes, databases, coordination })
    const changePolicy = openPolicyChanges({ ...planes, databases, takeover })
    replication.start()
    takeover.start()
    membership.join()
    const close = async (): Promise<void> => {
      await takeover.stop()
      await replication.stop()
      await databases.stop()
      await engine.close()
    }
    const database = databases.get(DATABASE)
    this.node = {
      process,
      membership,
      replica,
      engine,
      database,
      replication,
      takeover,
      changePolicy,
      close,
    }
  }
}
