/**
 * Runs the consensus machine of this node's voter. It enforces the rule on which all safety
 * depends: a message that makes a promise is sent only after that promise is on disk.
 *
 * Disk and network are callbacks, not promises, so that the simulator can run this class.
 */
import type { Consensus } from './core/consensus.ts'
import type { ConsensusEffect, Message, Position, Refusal } from './core/types.ts'
import type { Clock } from '../../base/time/clock.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'

type SaveEffect = Extract<ConsensusEffect, { readonly kind: 'save' }>

export interface VoterDisk {
  /**
   * Writes the saves in this order and syncs once. Calls `done` asynchronously, with null once all
   * saves are on disk. `save` is not called again before that.
   */
  save(saves: readonly SaveEffect[], done: (error: Error | null) => void): void
}

/** Effects that concern neither the disk nor the network. */
export type OutwardEffect = Exclude<
  ConsensusEffect,
  { readonly kind: 'save' | 'send' | 'proposed' | 'refused' }
>

interface ConsensusDriverDeps {
  readonly consensus: Consensus
  readonly clock: Clock
  readonly disk: VoterDisk
  /** Sends a message, which may be lost. */
  readonly send: (message: Message) => void
  /** Called in the order of the effects. The callback may use the driver. */
  readonly onEffect: (effect: OutwardEffect) => void
  /** Called after a save has failed. The driver has stopped. */
  readonly onDiskFailed: (error: Error) => void
}

export type Proposal =
  | ({ readonly isAccepted: true } & Position)
  | { readonly isAccepted: false; readonly reason: Refusal }

export class ConsensusDriver {
  readonly #deps: ConsensusDriverDeps
  readonly #timer: MachineTimer
  readonly #effects: ConsensusEffect[] = []
  #isPerforming = false
  #isStopped = false
  /** Saves that wait until the disk has finished the last write. */
  #saves: SaveEffect[] = []
  #isSaving = false
  #savedNumber = 0
  #held: Array<{ readonly message: Message; readonly afterSave: number }> = []

  constructor(deps: ConsensusDriverDeps) {
    this.#deps = deps
    this.#timer = new MachineTimer(deps.clock, deps.consensus, (nowMs) =>
      this.#perform(deps.consensus.handleTimeout(nowMs)),
    )
    this.#timer.rearm()
  }

  /** Gives the machine an input: `driver.input((consensus, nowMs) => consensus.read(nowMs, 7))`. */
  input(give: (consensus: Consensus, nowMs: number) => readonly ConsensusEffect[]): void {
    if (!this.#isStopped) this.#perform(give(this.#deps.consensus, this.#deps.clock.nowMs()))
  }

  /** Gives the machine a proposal or a change of the configuration, and returns its answer. */
  propose(give: (consensus: Consensus, nowMs: number) => readonly ConsensusEffect[]): Proposal {
    let proposal: Proposal = { isAccepted: false, reason: 'not-leader' }
    this.input((consensus, nowMs) => {
      const effects = give(consensus, nowMs)
      for (const effect of effects)
        if (effect.kind === 'proposed')
          proposal = { isAccepted: true, index: effect.index, term: effect.term }
        else if (effect.kind === 'refused') proposal = { isAccepted: false, reason: effect.reason }
      return effects
    })
    return proposal
  }

  /** Stops the driver: it sends, saves and reports nothing afterwards. */
  stop(): void {
    this.#isStopped = true
    this.#timer.stop()
  }

  /** Performs effects in order. Effects of inputs that arrive meanwhile wait. */
  #perform(effects: readonly ConsensusEffect[]): void {
    this.#effects.push(...effects)
    if (this.#isPerforming) return
    this.#isPerforming = true
    try {
      for (let next = this.#effects.shift(); next !== undefined; next = this.#effects.shift())
        if (!this.#isStopped) this.#performOne(next)
    } finally {
      this.#isPerforming = false
    }
    this.#timer.rearm()
  }

  #performOne(effect: ConsensusEffect): void {
    switch (effect.kind) {
      case 'save':
        this.#saves.push(effect)
        this.#save()
        return
      case 'send':
        if (effect.afterSave <= this.#savedNumber) this.#deps.send(effect.message)
        else this.#held.push(effect)
        return
      case 'proposed':
      case 'refused':
        return
      default:
        this.#deps.onEffect(effect)
    }
  }

  #save(): void {
    const last = this.#saves.at(-1)
    if (last === undefined || this.#isSaving) return
    const saves = this.#saves
    this.#saves = []
    this.#isSaving = true
    this.#deps.disk.save(saves, (error) => {
      this.#isSaving = false
      if (this.#isStopped) return
      if (error === null) this.#handleSaved(last.number)
      else this.#handleFailure(error)
    })
  }

  #handleSaved(number: number): void {
    this.#savedNumber = number
    const held = this.#held
    this.#held = held.filter(({ afterSave }) => afterSave > number)
    for (const { message, afterSave } of held) if (afterSave <= number) this.#deps.send(message)
    this.input((consensus, nowMs) => consensus.handleSaved(nowMs, number))
    this.#save()
  }

  #handleFailure(error: Error): void {
    this.#held = []
    this.#saves = []
    this.input((consensus, nowMs) => consensus.handleDiskFailed(nowMs))
    this.stop()
    this.#deps.onDiskFailed(error)
  }
}
