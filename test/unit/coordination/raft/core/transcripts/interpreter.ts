/**
 * Runs the commands of a transcript with consensus machines. Each node has its own clock, which
 * only moves where a command says so.
 *
 * Our voters always send pre-votes, and always refuse votes while they hear from a leader. Where a
 * transcript switches both off, a campaign starts like a leader's handover, which bypasses them.
 */
import { Consensus } from '../../../../../../src/coordination/raft/core/consensus.ts'
import { joinGroup } from '../../../../../../src/coordination/raft/core/founding.ts'
import { DEFAULT_PACE } from '../../../../../../src/coordination/raft/core/pace.ts'
import type {
  Configuration,
  ConsensusEffect,
  Entry,
  Message,
  SavedState,
  Voter,
} from '../../../../../../src/coordination/raft/core/types.ts'
import { dataOf, voterOf, written } from '../cluster.ts'
import { listOf, type Step } from './parse.ts'

type Save = ConsensusEffect & { readonly kind: 'save' }

export class Node {
  readonly id: string
  readonly machine: Consensus
  nowMs = 0
  disk: SavedState
  savedNumber = 0
  /** Effects that wait for `process-ready`. */
  ready: ConsensusEffect[] = []
  waiting: Array<ConsensusEffect & { readonly kind: 'send' }> = []
  /** Saves of each `process-ready`, for nodes that save in the background. */
  readonly saves: Save[][] = []
  readonly applied = new Map<number, Entry>()
  /** True if the transcript has postponed the election timeout. */
  isPatient = false

  constructor(id: string, disk: SavedState) {
    this.id = id
    this.disk = disk
    const random = (): number => 0.5
    const pace = DEFAULT_PACE
    this.machine = new Consensus({ nowMs: 0, self: id, run: id, saved: disk, pace, random })
  }
}

export interface Decision {
  readonly voter: string
  readonly candidate: string
  readonly isGranted: boolean
}

export class Interpreter {
  readonly nodes = new Map<string, Node>()
  /** Leaders by term. */
  readonly leaders = new Map<number, string>()
  /** Votes and pre-votes since the last command. */
  decisions: Decision[] = []
  isRefused = false
  #messages: Message[] = []
  #options: ReadonlyMap<string, string> = new Map()
  /** The members that `propose-conf-change` requests. */
  #target: Set<string> | null = null

  run(step: Step): void {
    const { command, words, options } = step
    const [id = '1'] = words
    this.decisions = []
    if (command === 'add-nodes') this.#addNodes(Number(id), options)
    else if (command === 'campaign') this.#campaign(this.node(id))
    else if (command === 'process-ready')
      for (const one of words) this.#processReady(this.node(one))
    else if (command === 'process-append-thread')
      for (const one of words) this.#save(this.node(one), this.node(one).saves.shift() ?? [])
    else if (command === 'deliver-msgs') this.#deliverOrDrop(words, options)
    else if (command === 'stabilize') this.#stabilize(words)
    else if (command === 'tick-heartbeat') this.#tick(this.node(id), DEFAULT_PACE.heartbeatMs)
    else if (command === 'tick-election') this.#tick(this.node(id), DEFAULT_PACE.electionMinMs)
    else if (command === 'set-randomized-election-timeout') this.node(id).isPatient = true
    else if (command === 'propose') this.#propose(id, words[1] ?? '')
    else if (command === 'propose-conf-change') this.#proposeMembers(step)
    else if (command === 'transfer-leadership') {
      const to = options.get('to') ?? null
      this.#do(this.node(options.get('from') ?? ''), (machine, nowMs) =>
        machine.transferLeadership(nowMs, to),
      )
    } else if (command === 'forget-leader') this.#forgetLeader(this.node(id))
    else if (command === 'compact')
      this.#do(this.node(id), (machine, nowMs) =>
        machine.compact(nowMs, { index: Number(words[1]), data: dataOf('') }),
      )
  }

  node(id: string): Node {
    return this.nodes.get(id) as Node
  }

  #addNodes(count: number, options: ReadonlyMap<string, string>): void {
    if (this.nodes.size === 0) this.#options = options
    const configuration = {
      voters: listOf(options.get('voters')).map(voterOf),
      learners: listOf(options.get('learners')).map(voterOf),
    }
    const index = Number(options.get('index') ?? 0)
    const founded: SavedState = {
      ballot: { term: 0, votedFor: null },
      snapshot: { index, term: 1, configuration, data: dataOf('') },
      entries: [],
    }
    for (let i = 0; i < count; i++) {
      const id = String(this.nodes.size + 1)
      this.nodes.set(id, new Node(id, index === 0 ? joinGroup(dataOf('')) : founded))
    }
  }

  #do(node: Node, call: (machine: Consensus, nowMs: number) => ConsensusEffect[]): void {
    for (const effect of call(node.machine, node.nowMs)) {
      if (['save', 'send', 'apply'].includes(effect.kind)) node.ready.push(effect)
      if (effect.kind === 'refused') this.isRefused = true
      if (effect.kind === 'leader-changed' && effect.leader === node.id)
        this.leaders.set(effect.term, node.id)
    }
  }

  #campaign(node: Node): void {
    const { machine, id } = node
    if (machine.role === 'leader') return
    if (!this.#options.has('prevote') && !this.#options.has('checkquorum')) {
      const takeOver: Message = { kind: 'take-over', from: id, to: id, term: machine.term }
      this.#do(node, (_, nowMs) => machine.handleMessage(nowMs, takeOver))
      return
    }
    if (!this.#options.has('checkquorum'))
      for (const other of this.nodes.values()) other.nowMs += DEFAULT_PACE.electionMinMs
    node.nowMs = machine.nextDeadlineMs() ?? node.nowMs
    this.#do(node, (_, nowMs) => machine.handleTimeout(nowMs))
  }

  #processReady(node: Node): void {
    const effects = node.ready
    node.ready = []
    const saves: Save[] = []
    for (const effect of effects) {
      if (effect.kind === 'save') saves.push(effect)
      else if (effect.kind === 'send') node.waiting.push(effect)
      else if (effect.kind === 'apply')
        for (const entry of effect.entries) node.applied.set(entry.index, entry)
    }
    this.#release(node)
    if (saves.length === 0) return
    if (this.#options.has('async-storage-writes')) node.saves.push(saves)
    else this.#save(node, saves)
  }

  #save(node: Node, saves: readonly Save[]): void {
    for (const save of saves) {
      node.disk = written(node.disk, save)
      node.savedNumber = save.number
    }
    this.#release(node)
    const number = node.savedNumber
    this.#do(node, (machine, nowMs) => machine.handleSaved(nowMs, number))
  }

  #release(node: Node): void {
    const { savedNumber, waiting } = node
    node.waiting = waiting.filter(({ afterSave }) => afterSave > savedNumber)
    for (const { afterSave, message } of waiting)
      if (afterSave <= savedNumber) this.#messages.push(message)
  }

  #deliverOrDrop(words: readonly string[], options: ReadonlyMap<string, string>): void {
    const isAppend = options.get('type') === 'MsgApp'
    for (const id of words) this.#deliver(id, ({ kind }) => !isAppend || kind === 'append')
    const dropped = listOf(options.get('drop'))
    this.#messages = this.#messages.filter(({ to }) => !dropped.includes(to))
  }

  #deliver(id: string, isWanted: (message: Message) => boolean = () => true): boolean {
    const isDue = (message: Message): boolean => message.to === id && isWanted(message)
    const due = this.#messages.filter(isDue)
    this.#messages = this.#messages.filter((message) => !isDue(message))
    const node = this.nodes.get(id)
    if (node === undefined) return false
    for (const message of due) {
      const before = node.ready.length
      this.#do(node, (machine, nowMs) => machine.handleMessage(nowMs, message))
      if (message.kind !== 'vote' && message.kind !== 'pre-vote') continue
      const isGranted = node.ready
        .slice(before)
        .some(
          (effect) =>
            effect.kind === 'send' &&
            effect.message.to === message.from &&
            'isGranted' in effect.message &&
            effect.message.isGranted,
        )
      this.decisions.push({ voter: id, candidate: message.from, isGranted })
    }
    return due.length > 0
  }

  #stabilize(words: readonly string[]): void {
    const ids = words.length === 0 ? [...this.nodes.keys()] : words
    const nodes = ids.map((id) => this.node(id))
    for (let isBusy = true; isBusy;) {
      isBusy = this.#changeMembers(nodes)
      for (const node of nodes)
        if (node.ready.length > 0) {
          this.#processReady(node)
          isBusy = true
        }
      for (const { id } of nodes) isBusy = this.#deliver(id) || isBusy
      for (const node of nodes)
        for (const saves of node.saves.splice(0)) {
          this.#save(node, saves)
          isBusy = true
        }
    }
  }

  #tick(node: Node, forMs: number): void {
    const untilMs = node.nowMs + forMs
    for (;;) {
      const deadlineMs = node.machine.nextDeadlineMs() ?? Infinity
      if (deadlineMs > untilMs || node.isPatient) break
      node.nowMs = deadlineMs
      this.#do(node, (machine, nowMs) => machine.handleTimeout(nowMs))
    }
    node.nowMs = untilMs
  }

  /** Proposes at the leader, to which a follower would forward. */
  #propose(id: string, text: string): void {
    this.isRefused = false
    const leader = this.nodes.get(this.node(id).machine.leader ?? id) as Node
    this.#do(leader, (machine, nowMs) => machine.propose(nowMs, dataOf(text)))
  }

  /** Makes a voter forget its leader, as it does when the leader's process has ended. */
  #forgetLeader(node: Node): void {
    const { leader } = node.machine
    if (leader === null || leader === node.id) return
    this.#do(node, (machine, nowMs) =>
      machine.handleProcessEnded(nowMs, { voter: leader, run: leader }),
    )
  }

  /** Sets the members to reach, and makes one change after the other, like a driver. */
  #proposeMembers({ input, output }: Step): void {
    if (output.some((line) => line.includes('ignoring conf change'))) return
    const [leader] = [...this.nodes.values()].filter(({ machine }) => machine.role === 'leader')
    if (leader === undefined) return
    const { voters, learners } = leader.machine.configuration
    this.#target ??= new Set([...voters, ...learners].map(({ id }) => id))
    for (const word of input.flatMap((line) => line.split(' ')))
      if (word.startsWith('r')) this.#target.delete(word.slice(1))
      else this.#target.add(word.slice(1))
    this.#changeMembers([leader])
  }

  #changeMembers(nodes: readonly Node[]): boolean {
    const target = this.#target
    const leader = nodes.find(({ machine }) => machine.role === 'leader')
    if (target === null || leader === undefined) return false
    const next = stepTowards(leader.machine.configuration, target)
    if (next === null) return false
    const before = leader.machine.lastIndex
    this.#do(leader, (machine, nowMs) => machine.changeConfiguration(nowMs, next))
    return leader.machine.lastIndex > before
  }
}

/** Returns the next change: members join as learners, and leave once no learner remains. */
function stepTowards(
  { voters, learners }: Configuration,
  target: ReadonlySet<string>,
): Configuration | null {
  const members = [...voters, ...learners].map(({ id }) => id)
  const missing = [...target].filter((id) => !members.includes(id))
  if (missing.length > 0) return { voters, learners: [...learners, ...missing.map(voterOf)] }
  const leaving = members.find((id) => !target.has(id))
  if (leaving === undefined || learners.length > 0) return null
  const stays = ({ id }: Voter): boolean => id !== leaving
  return { voters: voters.filter(stays), learners: learners.filter(stays) }
}
