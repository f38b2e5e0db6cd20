/** Stops a node without losing a query: announces the leave, drains, then closes everything. */
import type { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { LogStream } from '../../monitoring/events/log-stream.ts'
import type { Queries } from '../../queries/open-queries.ts'

/** Members that miss the leave message find out by probing, so do not wait for them long. */
const farewellTimeoutMs = 1_500
/** Maximum time to notify `rdb monitor` clients of the shutdown. */
const monitorEndMs = 500
/** Longest wait of a client's write for the successor, while this node hands over and stops. */
const successorWaitMs = 1_000

/** Longest wait for running work, once the drain time has gone to the clients of a shared port. */
const lastDrainMs = 5_000

interface ShutdownDeps {
  readonly drainMs: number
  readonly membership: Pick<MembershipPlane, 'leave' | 'driver'>
  readonly queries: Pick<Queries, 'server' | 'ownQueries' | 'waits'>
  readonly logs: Pick<LogStream, 'end'>
  /** Hands writes to other nodes before the leave. Returns null if there are none. */
  readonly leaveWrites: (isRestart: boolean) => Promise<void> | null
  /** Closes every plane of the node. */
  readonly close: () => Promise<void>
  /** Starts the node again. Called at the end of a shutdown that is a restart. */
  readonly startAgain: () => void
  readonly log: Log
}

export class Shutdown {
  readonly #deps: ShutdownDeps
  readonly #done = Promise.withResolvers<void>()
  readonly #drains: Array<(boundMs: number) => Promise<void>> = []
  #serveOn: ((boundMs: number) => Promise<void>) | null = null
  #running: Promise<void> | null = null
  #startsAgain = false
  #failure: MeshError | null = null

  constructor(deps: ShutdownDeps) {
    this.#deps = deps
  }

  /** Resolves when the node has stopped. */
  get done(): Promise<void> {
    return this.#done.promise
  }

  /** The error for which the node has ended itself; null otherwise. */
  get failure(): MeshError | null {
    return this.#failure
  }

  /** Whether the node has closed its shared port, though it may still be a member. */
  get isServingOn(): boolean {
    return this.#serveOn !== null && this.#running !== null
  }

  /** Registers a component that must finish its running requests before the node closes. */
  onDrain(drain: (boundMs: number) => Promise<void>): void {
    this.#drains.push(drain)
  }

  /** Registers a server that goes on serving its clients, while the node is still a member. */
  beforeLeave(serveOn: (boundMs: number) => Promise<void>): void {
    this.#serveOn = serveOn
  }

  /** Stops the node. Further calls wait for the first one. */
  start(reason: string): Promise<void> {
    this.#startsAgain = false
    return (this.#running ??= this.#run(reason, false))
  }

  /** Stops the node, then starts it again unless a user stops it meanwhile. */
  restart(reason: string): Promise<void> {
    if (this.#running !== null) return this.#running
    this.#startsAgain = true
    return (this.#running = this.#run(reason, true))
  }

  /** Closes the node at once. It tells the mesh nothing, and hands no writes over. */
  fail(error: MeshError): Promise<void> {
    this.#startsAgain = false
    return (this.#running ??= this.#closeFor(error))
  }

  async #closeFor(error: MeshError): Promise<void> {
    const { logs, close, log } = this.#deps
    this.#failure = error
    log.error({ code: error.code }, `stopping: ${error.message}. ${error.nextStep}`)
    await Promise.all([logs.end(error.message, monitorEndMs), close()])
    this.#done.resolve()
  }

  async #run(reason: string, isRestart: boolean): Promise<void> {
    const { membership, queries, logs, close, startAgain, log } = this.#deps
    const { server, ownQueries, waits } = queries
    log.info({ reason, inFlight: server.inFlight + ownQueries.inFlight }, `stopping: ${reason}`)
    let { drainMs } = this.#deps
    if (this.#serveOn !== null) {
      const untilMs = performance.now() + drainMs
      await this.#serveOn(drainMs)
      drainMs = Math.min(drainMs, Math.max(lastDrainMs, Math.ceil(untilMs - performance.now())))
    }
    waits.handleStopping(successorWaitMs)
    const leaving = this.#deps.leaveWrites(isRestart)
    if (leaving !== null)
      await leaving.catch((err: unknown) => log.warn({ err }, 'the writes were not handed over'))
    membership.leave()
    // A node that has left gets no news of members, so it would never see a new primary.
    waits.handleStopping(0)
    const served = server.drain(drainMs)
    const sessions = Promise.all(this.#drains.map((drain) => drain(drainMs)))
    await Promise.all([served, sessions, ownQueries.drain(drainMs, sessions)])
    await membership.driver.waitForLeaveSent(farewellTimeoutMs)
    await logs.end(reason, monitorEndMs)
    await close()
    log.info({ reason }, 'stopped')
    if (this.#startsAgain) startAgain()
    this.#done.resolve()
  }
}
