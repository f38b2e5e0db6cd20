/** A node beside one database. It runs the product's plane for transactions across databases. */
import { MeshError } from '../../../src/base/errors.ts'
import type { Databases } from '../../../src/databases/databases.ts'
import type { QueryEngine } from '../../../src/engines/engine.ts'
import type { MembershipPlane } from '../../../src/mesh/membership/open-membership.ts'
import { testDatabases } from '../../support/databases.ts'
import type { TwoPhaseDeps } from '../../../src/queries/two-phase/deps.ts'
import { openTwoPhase, type TwoPhasePlane } from '../../../src/queries/two-phase/open-two-phase.ts'
import type { Cluster } from '../processes/cluster.ts'
import type { SimulatedMembership } from '../processes/membership.ts'
import { Process } from '../processes/scheduler.ts'
import { BranchService } from './branch-service.ts'
import type { Store } from './store.ts'

// The product loads this on demand, which takes real time.
import '../../../src/queries/two-phase/two-phase.ts'

export const OPTIONS = {
  cluster: 'simulated',
  transactionIdleMs: 30_000,
  transactionLimitMs: 120_000,
  transactionsMax: 16,
}

export interface RunningNode {
  readonly process: Process
  readonly membership: SimulatedMembership
  readonly engine: QueryEngine
  readonly databases: Databases
  readonly service: BranchService
  readonly twoPhase: TwoPhasePlane
}

export class Host<S extends Store = Store> {
  readonly store: S
  /** The last node that has run here. */
  node!: RunningNode
  /** The chance that a step of the database fails. */
  failureRatio = 0
  /** Called before and after each step of the database. It may end the node. */
  onStep: () => void = () => undefined
  readonly #cluster: Cluster
  readonly #hostOf: (database: string) => Host

  constructor(cluster: Cluster, store: S, hostOf: (database: string) => Host) {
    this.#cluster = cluster
    this.store = store
    this.#hostOf = hostOf
  }

  start(): void {
    const cluster = this.#cluster
    const { scheduler, network } = cluster
    const process = new Process(scheduler, this.store.name)
    scheduler.note(`${process.name} starts`)
    const engine = this.store.engineAt(process, (work) => this.#call(process, work))
    const { membership, planes } = cluster.planesOf(process, engine)
    const serviceOf = (database: string): BranchService => this.#hostOf(database).node.service
    const service = new BranchService({
      process,
      network,
      engine,
      serviceOf,
      onStatement: (sql) => this.store.statements.push(sql),
    })
    const databases = databasesOf(planes.membership, engine, process)
    const twoPhase = openTwoPhase({
      ...planes,
      options: OPTIONS,
      databases,
      coordination: cluster.coordination.planeOf(process),
      queries: { service },
    } as unknown as TwoPhaseDeps)
    membership.join()
    this.node = { process, membership, engine, databases, service, twoPhase }
  }

  async #call<T>(process: Process, work: () => T): Promise<T> {
    const { scheduler } = this.#cluster
    const pass = async (): Promise<void> => {
      this.onStep()
      await process.sleep(scheduler.random())
      if (scheduler.chance(this.failureRatio))
        throw new MeshError('ERR_QUERY_AMBIGUOUS', `the disk of ${process.name} has failed`)
    }
    await pass()
    const result = work()
    await pass()
    return result
  }
}

function databasesOf(membership: MembershipPlane, engine: QueryEngine, clock: Process): Databases {
  const { databases } = testDatabases({
    self: membership.self,
    members: membership.members,
    engines: [engine],
    announce: (offers) => membership.driver.updateSelf({ databases: offers }),
    clock,
  })
  membership.listeners.add({
    handleEvent: ({ record }) => databases.handleRecord(record),
    handleGone: (peerId) => databases.handleGone(peerId),
  })
  return databases
}
