/**
 * Runs consensus machines in virtual time. Their disks are slow and lose unfinished writes; the
 * network loses and reorders messages. Each effect is checked against Raft's safety properties
 * (thesis, figure 3.2).
 */
import { Consensus } from '../../../../../src/coordination/raft/core/consensus.ts'
import { foundGroup, joinGroup } from '../../../../../src/coordination/raft/core/founding.ts'
import { DEFAULT_PACE, type Pace } from '../../../../../src/coordination/raft/core/pace.ts'
import type {
  Configuration,
  ConsensusEffect,
  Entry,
  Message,
  SavedState,
  Voter,
} from '../../../../../src/coordination/raft/core/types.ts'
import { createRandom, type Random } from '../../../../../src/base/core/random.ts'
import { EventQueue } from '../../../../simulation/event-queue.ts'

type Save = ConsensusEffect & { readonly kind: 'save' }
type Happening =
  | { readonly kind: 'timer'; readonly life: number }
  | { readonly kind: 'saved'; readonly life: number; readonly save: Save }
  | { readonly kind: 'message'; readonly message: Message }
  | { readonly kind: 'call'; readonly call: () => void }

export interface ClusterOptions {
  readonly seed?: number
  readonly pace?: Pace
  readonly latencyMs?: () => number
  readonly diskMs?: (id: string) => number
  /** Returns the share of messages that are lost. */
  readonly loss?: () => number
  /** Share of messages that arrive a second time, much later. */
  readonly duplicates?: number
}

export const voterOf = (id: string): Voter => ({ id, peerId: `peer-${id}` })
export const configurationOf = (voters: string, learners = ''): Configuration => ({
  voters: [...voters].map(voterOf),
  learners: [...learners].map(voterOf),
})
export const dataOf = (text: string): Uint8Array => new TextEncoder().encode(text)
export const textOf = (data: Uint8Array): string => new TextDecoder().decode(data)

/** Returns the contents of a disk after a save. */
export function written(disk: SavedState, save: Save): SavedState {
  const ballot = save.ballot ?? disk.ballot
  if (save.snapshot !== null) return { ballot, snapshot: save.snapshot, entries: save.entries }
  const firstIndex = save.entries[0]?.index ?? Infinity
  const kept = disk.entries.filter(({ index }) => index < firstIndex)
  return { ballot, snapshot: disk.snapshot, entries: [...kept, ...save.entries] }
}

export class Member {
  readonly id: string
  machine: Consensus
  isUp = true
  /** Number of the current run of the process. */
  life = 1
  /** Contents of the disk, which survive a crash. */
  disk: SavedState
  /** Contents of the disk after all saves under way. */
  log: SavedState
  waiting: Array<{ readonly message: Message; readonly afterSave: number }> = []
  savedNumber = 0
  diskFreeMs = 0
  appliedIndex: number
  /** Reads under way, with the last index that they must include. */
  readonly reads = new Map<number, number>()
  readonly effects: ConsensusEffect[] = []

  constructor(id: string, machine: Consensus, disk: SavedState) {
    this.id = id
    this.machine = machine
    this.disk = disk
    this.log = disk
    this.appliedIndex = disk.snapshot.index
  }
}

export class Cluster {
  readonly members = new Map<string, Member>()
  readonly random: Random
  readonly #queue = new EventQueue<Happening>()
  readonly #options: Required<ClusterOptions>
  readonly #ids: string[] = []
  /** Returns true for messages that do not arrive. */
  isCut: (message: Message) => boolean = () => false
  readonly leaders = new Map<number, string>()
  /** Every entry that any voter applied, by index. */
  readonly agreed = new Map<number, Entry>()
  messages = 0

  /** @param ids one letter for each voter */
  constructor(ids: string, options: ClusterOptions = {}) {
    this.random = createRandom(options.seed ?? 1)
    this.#options = {
      seed: 1,
      pace: DEFAULT_PACE,
      latencyMs: () => 1,
      diskMs: () => 2,
      loss: () => 0,
      duplicates: 0,
      ...options,
    }
    const founded = foundGroup(voterOf('a'), dataOf(''))
    const snapshot = { ...founded.snapshot, configuration: configurationOf(ids) }
    for (const id of ids) this.add(id, { ...founded, snapshot })
  }

  get nowMs(): number {
    return this.#queue.nowMs
  }

  get leader(): Member | undefined {
    return this.rivals.toSorted((a, b) => b.machine.term - a.machine.term)[0]
  }

  /** Returns all members that believe they lead. */
  get rivals(): Member[] {
    return [...this.members.values()].filter(
      ({ isUp, machine }) => isUp && machine.role === 'leader',
    )
  }

  member(id: string): Member {
    return this.members.get(id) as Member
  }

  add(id: string, disk: SavedState = joinGroup(dataOf(''))): void {
    this.members.set(id, new Member(id, this.#createMachine(id, 1, disk), disk))
    this.#ids.push(id)
    this.#arm(this.member(id))
  }

  at(atMs: number, call: () => void): void {
    this.#queue.push(atMs, 0, { kind: 'call', call })
  }

  /** Gives a machine an input and performs its effects. */
  do(id: string, call: (machine: Consensus, nowMs: number) => ConsensusEffect[]): void {
    const member = this.member(id)
    if (member.isUp) this.#perform(member, call(member.machine, this.nowMs))
  }

  /** Starts a read, which must include everything that was committed before it. */
  read(id: string, number: number): void {
    this.member(id).reads.set(number, Math.max(0, ...this.agreed.keys()))
    this.do(id, (machine, nowMs) => machine.read(nowMs, number))
  }

  compact(id: string): void {
    const { appliedIndex, machine, isUp } = this.member(id)
    if (!isUp || appliedIndex <= machine.snapshot.index) return
    const data = dataOf(String(appliedIndex))
    this.do(id, (_, nowMs) => machine.compact(nowMs, { index: appliedIndex, data }))
  }

  crash(id: string): void {
    const member = this.member(id)
    member.isUp = false
    member.life++
    member.waiting = []
    member.reads.clear()
  }

  restart(id: string): void {
    const member = this.member(id)
    if (member.isUp) this.crash(id)
    member.isUp = true
    member.log = member.disk
    member.savedNumber = 0
    member.diskFreeMs = this.nowMs
    member.appliedIndex = member.disk.snapshot.index
    member.machine = this.#createMachine(id, member.life, member.disk)
    this.#arm(member)
  }

  run(forMs: number, until: () => boolean = () => false): boolean {
    const untilMs = this.nowMs + forMs
    while (!until()) {
      const happening = this.#queue.next(untilMs)
      if (happening === null) return until()
      this.#handle(this.members.get(this.#ids[this.#queue.node] as string) as Member, happening)
    }
    return true
  }

  /** Runs until all running members follow one leader, and returns it. */
  elect(): Member {
    const isSettled = (): boolean => {
      const leader = this.leader
      const up = [...this.members.values()].filter(({ isUp }) => isUp)
      return leader !== undefined && up.every(({ machine }) => machine.leader === leader.id)
    }
    if (!this.run(60_000, isSettled)) throw new Error('no leader within a minute')
    return this.leader as Member
  }

  #createMachine(id: string, life: number, saved: SavedState): Consensus {
    const { pace } = this.#options
    const { nowMs, random } = this
    return new Consensus({ nowMs, self: id, run: `${id}${life}`, saved, pace, random })
  }

  #handle(member: Member, happening: Happening): void {
    const { nowMs } = this
    if (happening.kind === 'call') happening.call()
    else if (!member.isUp) return
    else if (happening.kind === 'message') {
      if (!this.isCut(happening.message))
        this.#perform(member, member.machine.handleMessage(nowMs, happening.message))
    } else if (happening.life !== member.life) return
    else if (happening.kind === 'timer') {
      const deadlineMs = member.machine.nextDeadlineMs()
      if (deadlineMs !== null && deadlineMs <= nowMs)
        this.#perform(member, member.machine.handleTimeout(nowMs))
    } else {
      const { number } = happening.save
      member.disk = written(member.disk, happening.save)
      member.savedNumber = number
      const ready = member.waiting.filter(({ afterSave }) => afterSave <= number)
      member.waiting = member.waiting.filter(({ afterSave }) => afterSave > number)
      for (const { message } of ready) this.#send(message)
      this.#perform(member, member.machine.handleSaved(nowMs, number))
    }
  }

  #perform(member: Member, effects: readonly ConsensusEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'save') {
        member.log = written(member.log, effect)
        const { life } = member
        member.diskFreeMs =
          Math.max(this.nowMs, member.diskFreeMs) + this.#options.diskMs(member.id)
        const saved = { kind: 'saved', life, save: effect } as const
        this.#queue.push(member.diskFreeMs, this.#ids.indexOf(member.id), saved)
      } else if (effect.kind === 'send') {
        if (effect.afterSave <= member.savedNumber) this.#send(effect.message)
        else member.waiting.push(effect)
      } else if (effect.kind === 'apply') this.#apply(member, effect.entries)
      else if (effect.kind === 'restore') member.appliedIndex = effect.snapshot.index
      else if (effect.kind === 'leader-changed') this.#checkLeader(member, effect)
      else if (effect.kind === 'reads-failed') member.reads.clear()
      else if (effect.kind === 'read-ready') this.#checkReads(member, effect)
      if (effect.kind !== 'save' && effect.kind !== 'send') member.effects.push(effect)
    }
    this.#arm(member)
  }

  #send(message: Message): void {
    this.messages++
    const { loss, latencyMs, duplicates } = this.#options
    const to = this.#ids.indexOf(message.to)
    if (this.random() >= loss())
      this.#queue.push(this.nowMs + latencyMs(), to, { kind: 'message', message })
    if (this.random() < duplicates)
      this.#queue.push(this.nowMs + 100 * latencyMs(), to, { kind: 'message', message })
  }

  #arm(member: Member): void {
    const deadlineMs = member.machine.nextDeadlineMs()
    if (deadlineMs === null) return
    const { life } = member
    this.#queue.push(deadlineMs, this.#ids.indexOf(member.id), { kind: 'timer', life })
  }

  /** Checks state machine safety: no two voters apply different entries at the same index. */
  #apply(member: Member, entries: readonly Entry[]): void {
    for (const entry of entries) {
      const agreed = this.agreed.get(entry.index)
      if (entry.index !== member.appliedIndex + 1)
        throw new Error(`${member.id} applies ${entry.index} after ${member.appliedIndex}`)
      if (agreed !== undefined && agreed.term !== entry.term)
        throw new Error(`${member.id} applies ${entry.term}/${entry.index}, not ${agreed.term}`)
      member.appliedIndex = entry.index
      this.agreed.set(entry.index, agreed ?? entry)
    }
  }

  /** Checks election safety and leader completeness. */
  #checkLeader(member: Member, { term, leader }: { term: number; leader: string | null }): void {
    if (leader !== member.id) return
    const other = this.leaders.get(term)
    if (other !== undefined) throw new Error(`${other} and ${leader} lead in term ${term}`)
    this.leaders.set(term, leader)
    const { snapshot, entries } = member.log
    for (const { index, term: agreedTerm } of this.agreed.values())
      if (index > snapshot.index && entries[index - snapshot.index - 1]?.term !== agreedTerm)
        throw new Error(`${leader} leads in term ${term} without entry ${agreedTerm}/${index}`)
  }

  #checkReads({ id, reads }: Member, ready: { number: number; index: number }): void {
    for (const [number, index] of reads) {
      if (number > ready.number) continue
      if (index > ready.index) throw new Error(`${id} reads at ${ready.index}, not ${index}`)
      reads.delete(number)
    }
  }

  /** Checks log matching: logs that agree on an entry agree on all earlier ones. */
  checkLogs(): void {
    const logs = [...this.members.values()].map(({ log }) => log.entries)
    for (const [at, one] of logs.entries())
      for (const other of logs.slice(at + 1)) {
        const terms = new Map(other.map(({ index, term }) => [index, term]))
        const shared = one.filter(({ index }) => terms.has(index))
        const last = shared.findLastIndex(({ index, term }) => terms.get(index) === term)
        const odd = shared.slice(0, last + 1).find(({ index, term }) => terms.get(index) !== term)
        if (odd !== undefined) throw new Error(`logs differ before a match, at ${odd.index}`)
      }
  }
}
