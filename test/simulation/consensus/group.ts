/** Simulates voters and clients on separate hosts, with one network between them. */
import type { Pace } from '../../../src/coordination/raft/core/pace.ts'
import type { Configuration, SavedState } from '../../../src/coordination/raft/core/types.ts'
import { joinGroup } from '../../../src/coordination/raft/core/founding.ts'
import { encodeState } from '../../../src/coordination/wire/commands.ts'
import { AgreedRules } from './agreed-rules.ts'
import { SimulatedClient } from './client.ts'
import { SimulatedDisk } from './disk.ts'
import { History } from './history.ts'
import { Holders } from './holders.ts'
import { Host } from './host.ts'
import { SimulatedVoter } from './voter.ts'
import type { World } from './world.ts'

const EMPTY_STATE = encodeState({ claims: [], values: [], removedClaimIds: [], changes: [] })

const REPLACE_INTERVAL_MS = 200

export interface GroupDeps {
  readonly voters: number
  readonly clients: number
  readonly pace: Pace
  /** Maximum relative error of the clocks' speed, such as 0.01. */
  readonly drift: number
}

export class SimulatedGroup {
  readonly world: World
  readonly rules = new AgreedRules()
  readonly holders = new Holders()
  readonly history: History
  /** Voters by host. A host that lost its disk gets another voter. */
  readonly voters: SimulatedVoter[] = []
  readonly clients: SimulatedClient[] = []
  /** Called once, with the host of the next elected leader. */
  onElected: ((at: number) => void) | null = null
  readonly #pace: Pace
  readonly #hosts: readonly Host[]
  /** PeerIds of the voters that clients know. Real nodes learn them from notices. */
  #knownVoters: readonly string[] = []
  #replaced: { readonly at: number; readonly id: string } | null = null

  constructor(world: World, { voters, clients, pace, drift }: GroupDeps) {
    this.world = world
    this.#pace = pace
    this.history = new History((1 + drift) / (1 - drift))
    this.#hosts = Array.from(
      { length: voters + clients },
      (_, number) => new Host(world, number, 1 + world.between(-drift, drift)),
    )
    const all = Array.from({ length: voters }, (_, at) => ({ id: `v${at}`, peerId: peerOf(at) }))
    const first: SavedState = {
      ballot: { term: 1, votedFor: null },
      snapshot: {
        index: 1,
        term: 1,
        configuration: { voters: all, learners: [] },
        data: EMPTY_STATE,
      },
      entries: [],
    }
    this.#knownVoters = all.map(({ peerId }) => peerId)
    for (const [at, voter] of all.entries()) this.#startVoter(at, voter.id, first)
    for (let at = voters; at < voters + clients; at++) this.startClient(at)
    this.#replace()
  }

  get leader(): SimulatedVoter | null {
    const leading = this.voters.filter((voter) => voter.isLeading && !voter.run.isPaused)
    return leading.sort((a, b) => termOf(b) - termOf(a))[0] ?? null
  }

  hostOf(at: number): Host {
    return this.#hosts[at] as Host
  }

  /** Starts another client on this host, after the process of the last one has ended. */
  startClient(at: number): void {
    const client = new SimulatedClient({
      host: this.hostOf(at),
      peerId: peerOf(at),
      voters: () => this.#knownVoters,
      history: this.history,
      holders: this.holders,
      ask: (peerId, number, request) => {
        const to = Number(peerId.slice(1))
        this.world.send(at, to, () => this.voters[to]?.ask({ peerId: peerOf(at), number }, request))
      },
    })
    this.clients[at - this.voters.length] = client
  }

  /** Kills a process. Each other voter learns of it soon, or never. */
  kill(at: number): void {
    const { runName } = this.voters[at] as SimulatedVoter
    this.voters[at]?.crash()
    for (const [to, other] of this.voters.entries())
      if (to !== at && this.world.chance(0.8))
        this.world.after(this.world.between(1, 60), () => {
          if (this.world.network.isOpenBothWays(at, to)) other.learnOfEnd(peerOf(at), runName)
        })
  }

  /**
   * Returns a host with an empty disk, as a voter that waits to be added. Only one at a time: the
   * quorum could be lost with more.
   */
  loseDisk(at: number): void {
    const { id, voter } = this.voters[at] as SimulatedVoter
    const configuration = this.leader?.voter?.consensus.configuration
    const isWhole = configuration?.voters.length === this.voters.length
    if (!isWhole || this.#replaced !== null || voter === null) return
    this.voters[at]?.crash()
    this.#replaced = { at, id }
    this.#startVoter(at, `${id}'`, joinGroup(EMPTY_STATE))
  }

  /** Makes the leader replace the voter that lost its disk. */
  #replace(): void {
    this.world.after(REPLACE_INTERVAL_MS, () => this.#replace())
    const leader = this.leader?.voter
    if (this.#replaced === null || leader === null || leader === undefined) return
    const { at, id } = this.#replaced
    const { configuration } = leader.consensus
    const joining = { id: `${id}'`, peerId: peerOf(at) }
    if (configuration.voters.some((voter) => voter.id === id)) {
      const voters = configuration.voters.filter((voter) => voter.id !== id)
      leader.changeConfiguration({ ...configuration, voters })
    } else if (configuration.voters.some((voter) => voter.id === joining.id)) this.#replaced = null
    else if (configuration.learners.length === 0)
      leader.changeConfiguration({ ...configuration, learners: [joining] })
  }

  #startVoter(at: number, id: string, saved: SavedState): void {
    const { world } = this
    this.voters[at] = new SimulatedVoter({
      id,
      host: this.hostOf(at),
      disk: new SimulatedDisk(world, saved),
      pace: this.#pace,
      send: (message) => {
        const to = this.voters.findIndex((voter) => voter.id === message.to)
        if (to !== -1) world.send(at, to, () => this.voters[to]?.receive(message))
      },
      answer: ({ peerId, number }, answer) => {
        const to = Number(peerId.slice(1))
        world.send(at, to, () => this.#clientOn(to)?.handleAnswer(number, answer))
      },
      onChange: (voter, change) => {
        this.rules.noteChange(id, change)
        this.holders.noteAgreed(change)
        if (change.kind !== 'lease-held' || !voter.isLeading) return
        const to = Number(change.claim.holder.peerId.slice(1))
        world.send(at, to, () => this.#clientOn(to)?.handleClaimsChanged())
      },
      onLeader: (voter, leader) => {
        if (leader?.isSelf !== true) return
        this.rules.noteLeader(leader.term, voter.runName)
        const { onElected } = this
        this.onElected = null
        onElected?.(at)
        for (const client of this.clients)
          world.send(at, client.run.host.number, () => client.handleLeader(leader.peerId))
      },
      onConfiguration: (configuration) => this.#handleConfiguration(configuration),
    })
  }

  #clientOn(host: number): SimulatedClient | undefined {
    return this.clients[host - this.voters.length]
  }

  #handleConfiguration({ voters }: Configuration): void {
    this.#knownVoters = voters.map(({ peerId }) => peerId)
  }
}

export function peerOf(host: number): string {
  return `p${host}`
}

function termOf(voter: SimulatedVoter): number {
  return voter.voter?.consensus.term ?? 0
}
