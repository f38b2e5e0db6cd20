/**
 * A voting copy of the agreed log: consensus, the resulting state, and the answers of the leader.
 * Disk and network are callbacks, so that the simulator can run this class.
 */
import { Consensus } from '../raft/core/consensus.ts'
import type { Pace } from '../raft/core/pace.ts'
import type { Configuration, Entry, Message, SavedState, Snapshot } from '../raft/core/types.ts'
import type { Command, StateChange } from '../core/commands.ts'
import {
  type AppliedEntry,
  Coordinator,
  type CoordinatorEffect,
  type Requester,
} from '../core/coordinator.ts'
import type { CoordinationAnswer, CoordinationRequest } from '../core/requests.ts'
import type { Random } from '../../base/core/random.ts'
import type { Clock } from '../../base/time/clock.ts'
import { decodeCommand, decodeState, encodeCommand, encodeState } from '../wire/commands.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import { ConsensusDriver, type OutwardEffect, type VoterDisk } from '../raft/consensus-driver.ts'

/**
 * Applied entries after which a snapshot replaces them, so that a start has few entries to read.
 */
export const ENTRIES_KEPT = 4_096

export interface Leader {
  readonly voterId: string
  readonly peerId: string
  readonly term: number
  readonly isSelf: boolean
}

export interface VoterDeps {
  readonly id: string
  /** Distinguishes this run of the process from earlier and later ones. */
  readonly run: string
  readonly saved: SavedState
  readonly pace: Pace
  readonly random: Random
  readonly clock: Clock
  readonly disk: VoterDisk
  /** Applied entries that are kept: `ENTRIES_KEPT`, or fewer in tests. */
  readonly entriesKept: number
  /** Sends a message, which may be lost. */
  readonly send: (message: Message) => void
  readonly answer: (to: Requester, answer: CoordinationAnswer) => void
  /** Called at every voter for each agreed change of the state. */
  readonly onChange: (change: StateChange) => void
  readonly onLeader: (leader: Leader | null) => void
  readonly onConfiguration: (configuration: Configuration) => void
  readonly onDiskFailed: (error: Error) => void
  /**
   * Called when the voter has stopped at an entry that it cannot read, for example because a later
   * version wrote it. Its state would otherwise differ from that of the other voters.
   */
  readonly onUnreadable: (reason: string) => void
}

export class Voter {
  readonly id: string
  readonly #deps: VoterDeps
  readonly #consensus: Consensus
  readonly #driver: ConsensusDriver
  readonly #coordinator: Coordinator
  readonly #timer: MachineTimer
  #appliedIndex: number
  #snapshotIndex: number
  #heard: { readonly term: number; readonly voterId: string | null } | null = null
  #leader: Leader | null = null

  constructor(deps: VoterDeps) {
    const { id, run, saved, pace, random, clock } = deps
    this.id = id
    this.#deps = deps
    this.#appliedIndex = this.#snapshotIndex = saved.snapshot.index
    this.#coordinator = new Coordinator(this.#readState(saved.snapshot))
    this.#consensus = new Consensus({
      nowMs: clock.nowMs(),
      self: id,
      run,
      saved,
      pace,
      random,
    })
    this.#timer = new MachineTimer(clock, this.#coordinator, (nowMs) =>
      this.#perform(this.#coordinator.handleTimeout(nowMs, clock.wallMs())),
    )
    this.#driver = new ConsensusDriver({
      ...deps,
      consensus: this.#consensus,
      onEffect: (effect) => this.#handle(effect),
    })
  }

  get state(): Coordinator['state'] {
    return this.#coordinator.state
  }

  get consensus(): Pick<
    Consensus,
    'role' | 'term' | 'leader' | 'configuration' | 'commitIndex' | 'lastIndex' | 'followers'
  > {
    return this.#consensus
  }

  /** Counts invalid messages, which no correct voter sends. */
  get droppedMessages(): number {
    return this.#consensus.droppedMessages
  }

  handleMessage(message: Message): void {
    this.#driver.input((consensus, nowMs) => consensus.handleMessage(nowMs, message))
  }

  handleRequest(from: Requester, request: CoordinationRequest): void {
    this.#perform(this.#coordinator.handleRequest(this.#deps.clock.nowMs(), from, request))
  }

  /** Call it with proof that the run of a peer's process has ended; silence is no proof. */
  handleProcessEnded(peerId: string, run: string): void {
    const voter = this.#consensus.configuration.voters.find((other) => other.peerId === peerId)
    if (voter !== undefined)
      this.#driver.input((consensus, nowMs) =>
        consensus.handleProcessEnded(nowMs, { voter: voter.id, run }),
      )
  }

  /** Returns false if the change was refused, for example because an earlier one is under way. */
  changeConfiguration(configuration: Configuration): boolean {
    const proposal = this.#driver.propose((consensus, nowMs) =>
      consensus.changeConfiguration(nowMs, configuration),
    )
    return proposal.isAccepted
  }

  /**
   * Starts to hand the leadership to the voter with the longest log. Returns false if this voter
   * does not lead, or if no other voter answers.
   */
  handOver(): boolean {
    let isRefused = true
    this.#driver.input((consensus, nowMs) => {
      const effects = consensus.transferLeadership(nowMs, null)
      isRefused = effects.some(({ kind }) => kind === 'refused')
      return effects
    })
    return !isRefused
  }

  stop(): void {
    this.#timer.stop()
    this.#driver.stop()
  }

  #handle(effect: OutwardEffect): void {
    const nowMs = this.#deps.clock.nowMs()
    switch (effect.kind) {
      case 'apply':
        this.#perform(this.#coordinator.handleApplied(nowMs, effect.entries.map(this.#readEntry)))
        this.#handleProgress(effect.entries)
        return
      case 'restore':
        this.#appliedIndex = this.#snapshotIndex = effect.snapshot.index
        this.#coordinator.restore(this.#readState(effect.snapshot))
        this.#handleConfiguration(effect.snapshot.configuration)
        return
      case 'read-ready':
        this.#perform(this.#coordinator.handleReadReady(effect.number))
        return
      case 'reads-failed':
        this.#perform(this.#coordinator.handleReadsFailed())
        return
      case 'leader-changed':
        this.#heard = { term: effect.term, voterId: effect.leader }
        this.#reportLeader()
    }
  }

  /**
   * Reports the configuration and then the leader: a learner hears of its leader before it has the
   * configuration that names the leader's node.
   */
  #handleConfiguration(configuration: Configuration): void {
    this.#deps.onConfiguration(configuration)
    this.#reportLeader()
  }

  #reportLeader(): void {
    if (this.#heard === null) return
    const { term, voterId } = this.#heard
    const { clock, onLeader } = this.#deps
    const { voters, learners } = this.#consensus.configuration
    const voter = [...voters, ...learners].find(({ id }) => id === voterId)
    const leader =
      voter === undefined
        ? null
        : { voterId: voter.id, peerId: voter.peerId, term, isSelf: voterId === this.id }
    if (leader?.term === this.#leader?.term && leader?.voterId === this.#leader?.voterId) return
    this.#leader = leader
    this.#perform(this.#coordinator.handleLeaderChanged(clock.nowMs(), leader))
    onLeader(leader)
  }

  #handleProgress(entries: readonly Entry[]): void {
    this.#appliedIndex = entries.at(-1)?.index ?? this.#appliedIndex
    // A restarted voter applies its whole log again. Report only the voters that it ends with.
    const last = entries.findLast((entry) => entry.kind === 'configuration')
    if (last !== undefined) this.#handleConfiguration(last.configuration)
    if (this.#appliedIndex - this.#snapshotIndex < this.#deps.entriesKept) return
    this.#snapshotIndex = this.#appliedIndex
    const index = this.#appliedIndex
    const data = encodeState(this.#coordinator.state.snapshot())
    this.#driver.input((consensus, nowMs) => consensus.compact(nowMs, { index, data }))
  }

  #perform(effects: readonly CoordinatorEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'answer') this.#deps.answer(effect.to, effect.answer)
      else if (effect.kind === 'changed') this.#deps.onChange(effect.change)
      else if (effect.kind === 'propose') this.#propose(effect.command)
      else this.#driver.input((consensus, nowMs) => consensus.read(nowMs, effect.number))
    }
    this.#timer.rearm()
  }

  #propose(command: Command): void {
    const data = encodeCommand(command)
    const proposal = this.#driver.propose((consensus, nowMs) => consensus.propose(nowMs, data))
    if (!proposal.isAccepted)
      this.#perform(
        this.#coordinator.handleRefused(this.#deps.clock.nowMs(), command, proposal.reason),
      )
  }

  readonly #readEntry = (entry: Entry): AppliedEntry => {
    const { index, term } = entry
    if (entry.kind !== 'command') return { index, term, command: null }
    const command = decodeCommand(entry.data)
    if (command.ok) return { index, term, command: command.value }
    this.stop()
    this.#deps.onUnreadable(command.reason)
    return { index, term, command: null }
  }

  #readState({ data }: Snapshot): Parameters<Coordinator['restore']>[0] {
    const state = decodeState(data)
    if (state.ok) return state.value
    throw new Error(`the agreed state cannot be read: ${state.reason}`)
  }
}
