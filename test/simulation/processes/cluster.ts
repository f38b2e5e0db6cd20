/** All that the nodes of one run share: the network, coordination and the failure detector. */
import { watchUnexpected } from '../../../src/base/background.ts'
import { MeshError } from '../../../src/base/errors.ts'
import { Listeners } from '../../../src/base/listeners.ts'
import type { Log } from '../../../src/base/log.ts'
import type { OpenDatabasesDeps } from '../../../src/databases/open-databases.ts'
import type { QueryEngine } from '../../../src/engines/engine.ts'
import { SimulatedCoordination } from './coordination.ts'
import { SimulatedMembership } from './membership.ts'
import { Network } from './network.ts'
import type { Process, Scheduler } from './scheduler.ts'

const GOSSIP_MS = 250
/** The chance, in each round of gossip, that a silent member is declared failed. */
const DETECTION_RATIO = 0.15
const SHOWN_LINES = 40

/** Its message has the seed and the end of the trace. */
export class BrokenRule extends Error {
  readonly rule: string
  readonly trace: readonly string[]

  constructor({ seed, trace }: Scheduler, cause: Error) {
    super(`seed ${seed}: ${cause.message}\n${trace.slice(-SHOWN_LINES).join('\n')}`, { cause })
    this.rule = cause.message
    this.trace = trace
  }
}

export class Cluster {
  readonly scheduler: Scheduler
  readonly network: Network
  readonly coordination: SimulatedCoordination
  /** The membership of each node's last process. */
  readonly #directory = new Map<string, SimulatedMembership>()

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler
    this.network = new Network(scheduler)
    this.coordination = new SimulatedCoordination(scheduler, this.network)
    this.#gossip()
  }

  /** Runs a scenario. An error that the product has contained ends it too. @throws BrokenRule */
  async run(scenario: () => Promise<void>): Promise<void> {
    const unwatch = watchUnexpected((error) => this.scheduler.fail(error))
    try {
      await scenario()
    } catch (error) {
      throw new BrokenRule(this.scheduler, error as Error)
    } finally {
      unwatch()
    }
  }

  /** Returns a log that writes to the trace, and ends the run at a programmer's mistake. */
  logOf(name: string): Log {
    const { scheduler } = this
    const note = ({ err }: { err?: unknown }, message: string): void => {
      scheduler.note(`${name}: ${message}${err instanceof Error ? ` (${err.message})` : ''}`)
      if (err instanceof TypeError || message.startsWith('a listener')) scheduler.fail(err)
    }
    const debug = ({ err }: { err?: unknown }): void => {
      if (err instanceof TypeError) scheduler.fail(err)
    }
    const log: Log = { debug, info: note, warn: note, error: note, child: () => log }
    return log
  }

  /** Returns the planes below the databases of a node. All its peers are near and idle. */
  planesOf(
    process: Process,
    engine: QueryEngine,
  ): { readonly membership: SimulatedMembership; readonly planes: OpenDatabasesDeps } {
    const { network, scheduler } = this
    const log = this.logOf(process.name)
    const membership = new SimulatedMembership({
      process,
      network,
      directory: this.#directory,
      log,
    })
    const nothing = (): null => null
    const planes = {
      startedWallMs: process.wallMs(),
      clock: process,
      random: scheduler.random,
      log,
      options: { loadIntervalMs: 600_000, databases: [] },
      engines: { engines: new Map([[engine.database, engine]]) },
      membership: membership.plane,
      messages: { product: membership.messages },
      tunnels: { served: { recheck: nothing } },
      load: {
        monitor: { setReadyDatabases: nothing, isStarved: () => false },
        peers: { get: nothing },
        listeners: new Listeners(log),
        reportFrom: nothing,
        publish: nothing,
      },
      latency: {
        health: { latencyTo: () => 2, assess: () => ({ status: 'healthy' }) },
        peers: { summary: nothing },
        twoHop: { routeTo: nothing },
      },
    }
    return { membership, planes: planes as unknown as OpenDatabasesDeps }
  }

  /** Runs the work of a client or an operator in a process. A refusal is no failure. */
  runAt(process: Process, work: () => Promise<unknown>): void {
    process.setTimer(0, () => {
      work().catch((error: unknown) => {
        if (!(error instanceof MeshError)) this.scheduler.fail(error)
      })
    })
  }

  /** Runs work in a process, and lets time pass until it has ended. @throws its error */
  async finish<T>(process: Process, work: () => Promise<T>): Promise<T> {
    const { scheduler } = this
    const outcomes: Array<PromiseSettledResult<T>> = []
    process.setTimer(
      0,
      () => void Promise.allSettled([work()]).then((all) => outcomes.push(...all)),
    )
    for (let ms = 2; outcomes[0] === undefined; ms = Math.min(100, 2 * ms)) {
      if (!process.isAlive && ms > 2) throw new Error(`${process.name} has ended`)
      await scheduler.pass(ms)
    }
    if (outcomes[0].status === 'rejected') throw outcomes[0].reason
    return outcomes[0].value
  }

  #gossip(): void {
    const { scheduler, network } = this
    for (const one of this.#directory.values())
      for (const [name, other] of this.#directory) {
        if (one === other || !one.process.isRunning) continue
        if (other.process.isRunning && !network.isCut(name, one.process.name)) other.gossipTo(one)
        else if (one.isUp(name) && scheduler.chance(DETECTION_RATIO)) one.declareFailed(name)
      }
    scheduler.after(GOSSIP_MS, () => this.#gossip())
  }
}
