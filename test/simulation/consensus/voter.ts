/** A voter on its own host, over several runs of its process. */
import type { Pace } from '../../../src/coordination/raft/core/pace.ts'
import type { Configuration, Message } from '../../../src/coordination/raft/core/types.ts'
import type { StateChange } from '../../../src/coordination/core/commands.ts'
import type { Requester } from '../../../src/coordination/core/coordinator.ts'
import type {
  CoordinationAnswer,
  CoordinationRequest,
} from '../../../src/coordination/core/requests.ts'
import { type Leader, Voter } from '../../../src/coordination/voters/voter.ts'
import type { SimulatedDisk } from './disk.ts'
import { type Host, Run } from './host.ts'

export interface SimulatedVoterDeps {
  readonly id: string
  readonly host: Host
  readonly disk: SimulatedDisk
  readonly pace: Pace
  readonly send: (message: Message) => void
  readonly answer: (to: Requester, answer: CoordinationAnswer) => void
  readonly onChange: (voter: SimulatedVoter, change: StateChange) => void
  readonly onLeader: (voter: SimulatedVoter, leader: Leader | null) => void
  readonly onConfiguration: (configuration: Configuration) => void
}

/** Small enough that returning voters need a snapshot. */
const ENTRIES_KEPT = 64

export class SimulatedVoter {
  readonly deps: SimulatedVoterDeps
  #run: Run
  #runs = 0
  #voter: Voter | null = null

  constructor(deps: SimulatedVoterDeps) {
    this.deps = deps
    this.#run = new Run(deps.host)
    this.start()
  }

  get id(): string {
    return this.deps.id
  }

  get run(): Run {
    return this.#run
  }

  get runName(): string {
    return `${this.id}-${this.#runs}`
  }

  /** Null while the process does not run, or after its disk has failed. */
  get voter(): Voter | null {
    return this.#voter
  }

  get isLeading(): boolean {
    return this.#voter?.consensus.role === 'leader'
  }

  start(): void {
    const { deps } = this
    const run = new Run(deps.host)
    this.#run = run
    this.#runs++
    this.#voter = new Voter({
      ...deps,
      run: this.runName,
      saved: deps.disk.read(),
      random: deps.host.world.random,
      clock: run,
      disk: deps.disk.openFor(run),
      entriesKept: ENTRIES_KEPT,
      onChange: (change) => deps.onChange(this, change),
      onLeader: (leader) => deps.onLeader(this, leader),
      onDiskFailed: () => (this.#voter = null),
      onUnreadable: (reason) => {
        throw new Error(`${this.id} stopped: ${reason}`)
      },
    })
  }

  /** Kills the process or cuts the power: the disk keeps synced data, and perhaps more. */
  crash(): void {
    this.#voter?.stop()
    this.#voter = null
    this.#run.end()
    this.deps.disk.crash()
  }

  receive(message: Message): void {
    this.#run.arrive(() => this.#voter?.handleMessage(message))
  }

  ask(from: Requester, request: CoordinationRequest): void {
    this.#run.arrive(() => this.#voter?.handleRequest(from, request))
  }

  learnOfEnd(peerId: string, run: string): void {
    this.#run.arrive(() => this.#voter?.handleProcessEnded(peerId, run))
  }
}
