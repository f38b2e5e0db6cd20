/**
 * Runs random histories: messages are lost, repeated and reordered, links break in one or both
 * directions, processes crash and lose unsynced data, and members come and go. `Cluster` checks
 * safety with every effect. In the end all faults are removed, and the group must agree again.
 */
import { DEFAULT_PACE, FAST_PACE } from '../../../../../src/coordination/raft/core/pace.ts'
import type {
  ConsensusEffect,
  Message,
  Voter,
} from '../../../../../src/coordination/raft/core/types.ts'
import type { Consensus } from '../../../../../src/coordination/raft/core/consensus.ts'
import { randomInteger, shuffle } from '../../../../../src/base/core/random.ts'
import { Cluster, dataOf, voterOf } from './cluster.ts'

const STORM_MS = 3_000
const QUIET_MS = 20_000

class Storm {
  readonly #cluster: Cluster
  #number = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Performs one random action of a user, an operator or the environment. */
  strike(): void {
    const cluster = this.#cluster
    const deeds: ReadonlyArray<readonly [number, () => void]> = [
      [35, () => this.#propose()],
      [15, () => this.#read()],
      [15, () => this.#crashOrRestart()],
      [8, () => (cluster.isCut = this.#cut())],
      [4, () => this.#cutOffLeader()],
      [5, () => (cluster.isCut = () => false)],
      [6, () => cluster.compact(this.#anyone())],
      [8, () => this.#transfer()],
      [8, () => this.#changeMembers()],
    ]
    let left = cluster.random() * deeds.reduce((sum, [weight]) => sum + weight, 0)
    deeds.find(([weight]) => (left -= weight) < 0)?.[1]()
  }

  #anyone(): string {
    const ids = [...this.#cluster.members.keys()]
    return ids[randomInteger(this.#cluster.random, ids.length)] as string
  }

  /** Proposes to all leaders, including deposed ones that do not know it yet. */
  #propose(): void {
    for (const { id } of this.#cluster.rivals)
      this.#cluster.do(id, (machine, nowMs) =>
        machine.propose(nowMs, dataOf(String(++this.#number))),
      )
  }

  #read(): void {
    for (const { id } of this.#cluster.rivals) this.#cluster.read(id, ++this.#number)
  }

  /** Ends or restarts a process. Some of the others learn of its end, at different times. */
  #crashOrRestart(): void {
    const cluster = this.#cluster
    const id = cluster.random() < 0.3 ? (cluster.leader?.id ?? 'a') : this.#anyone()
    const { isUp, life } = cluster.member(id)
    if (isUp) cluster.crash(id)
    if (!isUp || cluster.random() < 0.5) cluster.restart(id)
    if (isUp) this.#reportEnd(id, life, 0.7)
  }

  /**
   * Isolates the leader, and falsely reports the end of its process to the others, so that two
   * lead.
   */
  #cutOffLeader(): void {
    const { leader } = this.#cluster
    if (leader === undefined) return
    this.#cluster.isCut = ({ from, to }) => from === leader.id || to === leader.id
    this.#reportEnd(leader.id, leader.life, 1)
  }

  #reportEnd(id: string, life: number, share: number): void {
    const cluster = this.#cluster
    for (const other of cluster.members.keys())
      if (other !== id && cluster.random() < share)
        cluster.at(cluster.nowMs + 60 * cluster.random(), () =>
          cluster.do(other, (machine, nowMs) =>
            machine.handleProcessEnded(nowMs, { voter: id, run: `${id}${life}` }),
          ),
        )
  }

  /** Splits the network in two, sometimes in one direction only. */
  #cut(): (message: Message) => boolean {
    const { random, members } = this.#cluster
    const ids = shuffle(random, [...members.keys()])
    const side = new Set(ids.slice(0, 1 + randomInteger(random, ids.length - 1)))
    const isOneWay = random() < 0.3
    return ({ from, to }) =>
      (side.has(from) && !side.has(to)) || (!isOneWay && !side.has(from) && side.has(to))
  }

  #transfer(): void {
    for (const { id } of this.#cluster.rivals)
      this.#cluster.do(id, (machine, nowMs) => machine.transferLeadership(nowMs, this.#anyone()))
  }

  #changeMembers(): void {
    const id = this.#anyone()
    const change = (machine: Consensus, nowMs: number): ConsensusEffect[] => {
      const { voters, learners } = machine.configuration
      const without = (list: readonly Voter[]): Voter[] => list.filter((one) => one.id !== id)
      if (![...voters, ...learners].some((member) => member.id === id))
        return machine.changeConfiguration(nowMs, { voters, learners: [...learners, voterOf(id)] })
      if (voters.length <= 2) return []
      const next = { voters: without(voters), learners: without(learners) }
      return machine.changeConfiguration(nowMs, next)
    }
    for (const leader of this.#cluster.rivals) this.#cluster.do(leader.id, change)
  }
}

/** Throws if a property is violated, or if the group does not recover. */
export function runHistory(seed: number): Cluster {
  const size = 3 + (seed % 3)
  const slowMs = [5, 50, 5, 50, 500][seed % 5] as number
  let loss = (seed % 4) * 0.05
  const meanMs = seed % 2 === 0 ? 1 : 15
  const cluster: Cluster = new Cluster('abcde'.slice(0, size), {
    seed,
    pace: seed % 7 === 0 ? DEFAULT_PACE : FAST_PACE,
    latencyMs: () => 0.3 - meanMs * Math.log(1 - cluster.random()),
    diskMs: () => slowMs * cluster.random(),
    loss: () => loss,
    duplicates: 0.02,
  })
  cluster.add('f')
  const storm = new Storm(cluster)
  while (cluster.nowMs < STORM_MS) {
    cluster.run(60 * cluster.random())
    storm.strike()
  }
  cluster.checkLogs()

  loss = 0
  cluster.isCut = () => false
  for (const [id, { isUp }] of cluster.members) if (!isUp) cluster.restart(id)
  const isAgreed = (): boolean => {
    const { leader } = cluster
    if (leader === undefined) return false
    const { voters } = leader.machine.configuration
    return voters.every(({ id }) => cluster.member(id).appliedIndex === leader.machine.lastIndex)
  }
  if (!cluster.run(QUIET_MS, isAgreed)) throw new Error('the group does not agree again')
  cluster.checkLogs()
  return cluster
}
