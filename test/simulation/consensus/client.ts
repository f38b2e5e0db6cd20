/** A program on a host without a vote, with the client part of a node. */
import type {
  CoordinationAnswer,
  CoordinationRequest,
} from '../../../src/coordination/core/requests.ts'
import { GroupClient } from '../../../src/coordination/group/group-client.ts'
import { Leases } from '../../../src/coordination/leases/leases.ts'
import { Listeners } from '../../../src/base/listeners.ts'
import type {
  AgreedValue,
  Coordination,
  CoordinationListener,
} from '../../../src/coordination/coordination.ts'
import { silentLog } from '../../support/log.ts'
import type { History } from './history.ts'
import type { Holders } from './holders.ts'
import { type Host, Run } from './host.ts'
import { Recorder } from './recorder.ts'
import { Workload } from './workload.ts'

export interface SimulatedClientDeps {
  readonly host: Host
  readonly peerId: string
  readonly voters: () => readonly string[]
  readonly ask: (peerId: string, number: number, request: CoordinationRequest) => void
  readonly history: History
  readonly holders: Holders
}

let runs = 0

export class SimulatedClient {
  readonly run: Run
  readonly #client: GroupClient
  readonly #agreement: Coordination
  readonly #workload: Workload
  readonly #listeners = new Listeners<CoordinationListener>(silentLog)
  #leader: string | null = null

  constructor({ host, peerId, voters, ask, history, holders }: SimulatedClientDeps) {
    const { world, number } = host
    const clock = (this.run = new Run(host, true))
    this.#client = new GroupClient({
      clock,
      listeners: this.#listeners,
      leader: () => this.#leader,
      voters,
      send: (to, request, content) => {
        ask(to, request, content)
        return true
      },
    })
    const agreement = (this.#agreement = new Recorder(this.#client, {
      client: number,
      run: String(++runs),
      nowMs: () => world.nowMs,
      note: (note) => history.note(note),
    }))
    const holder = { peerId, name: peerId }
    this.#workload = new Workload({
      agreement,
      leases: new Leases({ agreement, holder: () => holder, clock, log: silentLog }),
      random: world.random,
      nowMs: () => clock.nowMs(),
      sleep: (ms) => new Promise((resolve) => void clock.setTimer(ms, resolve)),
      onUse: (lease) => {
        holders.believe(number, lease)
        const { name, token } = lease
        // Use the resource after a delay, in which the lease may pass to another client.
        world.after(world.between(0, 300), () => holders.use(name, token))
      },
      onLeave: (lease) => holders.leave(lease),
    })
    this.#workload.run().catch((error: unknown) => world.fail(error))
    world.notePromises()
  }

  finish(): void {
    this.#workload.finish()
  }

  async readValues(): Promise<readonly AgreedValue[]> {
    return await this.#agreement.values('', new AbortController().signal)
  }

  handleAnswer(number: number, answer: CoordinationAnswer): void {
    this.run.arrive(() => this.#client.handleAnswer(number, answer))
  }

  handleLeader(peerId: string): void {
    this.run.arrive(() => {
      this.#leader = peerId
      this.#client.handleLeaderChanged(peerId)
    })
  }

  handleClaimsChanged(): void {
    this.run.arrive(() => this.#listeners.notify((one) => one.handleClaimsChanged?.()))
  }
}
