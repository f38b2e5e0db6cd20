/**
 * Followers and their source in virtual time, with lost answers, failed builds, crashes, restored
 * backups and replaced files. A database is the list of its commits here, so the rules need no
 * hashes: a follower never loses a commit unless an operator resets it, never claims to be fresher
 * than it is, and in the end either has all commits or refuses for a true reason.
 */
import { createRandom, randomInteger } from '../../src/base/core/random.ts'
import {
  type FollowerEffect,
  FollowerMachine,
} from '../../src/databases/replication/core/follower-machine.ts'
import {
  firstRun,
  type History,
  nextRun,
  type Origin,
  relationTo,
} from '../../src/databases/replication/core/lineage.ts'
import type { StateVersion } from '../../src/databases/replication/core/state.ts'
import { EventQueue } from './event-queue.ts'

interface Commit {
  readonly id: number
  readonly atMs: number
}

interface Taken {
  readonly stamp: StateVersion
  readonly commits: readonly Commit[]
}

interface Follower {
  machine: FollowerMachine
  held: Taken | null
  answered: Taken | null
  mayLose: boolean
}

export interface CopiesOutcome {
  readonly switches: number
  readonly refusals: number
}

const FAULTS_MS = 60_000
const CALM_MS = 15_000
const LOST_MS = 10_000
const COMMITS_A_CHECKPOINT = 20

const summaryOf = ({ stamp, commits }: Taken) => ({
  stamp,
  digest: commits.map(({ id }) => id).join(),
  isEmpty: false,
})

const isPrefix = (start: readonly Commit[], whole: readonly Commit[]): boolean =>
  start.every((commit, index) => commit === whole[index])

/** @throws the broken rule */
export function runCopies(seed: number): CopiesOutcome {
  const random = createRandom(seed)
  const queue = new EventQueue<() => void>()
  const after = (ms: number, run: () => void): void => queue.push(queue.nowMs + ms, 0, run)
  const isFaulty = (share: number): boolean => queue.nowMs < FAULTS_MS && random() < share
  const outcome = { switches: 0, refusals: 0 }

  let ids = 0
  let inode = 1
  let commits: readonly Commit[] = []
  const origin = (): Origin => {
    const checkpoints = Math.floor(commits.length / COMMITS_A_CHECKPOINT)
    const mark = { checkpoints, logBytes: commits.length % COMMITS_A_CHECKPOINT }
    return { inode: String(inode), head: `${inode} ${checkpoints}`, mark }
  }
  let history: History = firstRun('1', 'run 0', origin())
  let taken: Taken | null = null
  let isUp = true
  let brokenAtMs = -1

  const take = (): Taken => {
    if (taken?.commits === commits) return taken
    const sequence = (taken?.stamp.sequence ?? history.reserved) + 1
    history = { ...history, origin: origin(), reserved: Math.max(history.reserved, sequence) }
    const { identity, epoch, run } = history
    return (taken = { stamp: { identity, epoch, run, sequence, mark: origin().mark }, commits })
  }
  const write = (): void => {
    commits = [...commits, { id: ++ids, atMs: queue.nowMs }]
  }

  const drive = (follower: Follower, effect: FollowerEffect | null): void => {
    const { machine } = follower
    const then = (ms: number, input: (nowMs: number) => FollowerEffect | null): void =>
      after(ms, () => {
        if (follower.machine === machine) drive(follower, input(queue.nowMs))
      })
    const fail = (ms: number): void => then(ms, (nowMs) => machine.handleFailed(nowMs))
    if (effect?.kind === 'ask') {
      const answer = (heldMs: number): void => {
        if (!isUp) return fail(5)
        if (isFaulty(0.01)) return fail(LOST_MS)
        const state = take()
        if (state.stamp.sequence === effect.held?.sequence && heldMs < effect.holdMs)
          return after(50, () => answer(heldMs + 50))
        const relation = effect.held === null ? 'follows' : relationTo(effect.held, history)
        then(randomInteger(random, 80), (nowMs) => {
          follower.answered = state
          const given = { ...summaryOf(state), relation, sharesFiles: true, freshMs: heldMs }
          return machine.handleAnswer(nowMs, given)
        })
      }
      after(randomInteger(random, 80), () => answer(0))
    } else if (effect?.kind === 'build' && isFaulty(0.1)) fail(randomInteger(random, 500))
    else if (effect?.kind === 'build')
      then(randomInteger(random, 200), (nowMs) => {
        const next = follower.answered as Taken
        if (!follower.mayLose && !isPrefix(follower.held?.commits ?? [], next.commits))
          throw new Error(`a follower lost commits at ${nowMs} ms`)
        follower.held = next
        follower.mayLose = false
        outcome.switches++
        return machine.handleBuilt(nowMs, true)
      })
    const stalenessMs = machine.stalenessMs(queue.nowMs) ?? Infinity
    const missing = commits[follower.held?.commits.length ?? 0]
    const freshAtMs = queue.nowMs - stalenessMs
    if (freshAtMs > brokenAtMs && missing !== undefined && missing.atMs < freshAtMs)
      throw new Error(`a follower claims to be fresher than it is at ${queue.nowMs} ms`)
    const dueMs = machine.nextDeadlineMs()
    if (dueMs !== null && effect === null)
      after(dueMs - queue.nowMs, () => {
        if (follower.machine === machine && machine.nextDeadlineMs() === dueMs)
          drive(follower, machine.handleTimeout(queue.nowMs))
      })
  }
  const start = (follower: Follower): void => {
    const { held } = follower
    follower.machine = new FollowerMachine(queue.nowMs, held && summaryOf(held))
    follower.mayLose = false
    drive(follower, follower.machine.handleOpened(queue.nowMs, held !== null && !isFaulty(0.2)))
  }
  const followers = Array.from({ length: 3 }, (): Follower => {
    return { machine: new FollowerMachine(0, null), held: null, answered: null, mayLose: false }
  })
  followers.forEach(start)

  const restartSource = (): void => {
    isUp = false
    const change = randomInteger(random, 6)
    after(randomInteger(random, 4_000), () => {
      if (change === 0) commits = commits.slice(0, randomInteger(random, commits.length + 1))
      else if (change === 1) [inode, commits] = [inode + 1, []]
      // Another program writes the file while no node serves it.
      if (change === 1 || change === 2) for (let count = 0; count < 300; count++) write()
      if (change <= 1) brokenAtMs = queue.nowMs
      history = nextRun(history, `run ${++ids}`, origin())
      taken = null
      isUp = true
    })
  }
  for (let atMs = 0; atMs < FAULTS_MS; atMs += 1 + randomInteger(random, 300))
    after(atMs, () => {
      const follower = followers[randomInteger(random, followers.length)] as Follower
      if (isUp) write()
      if (isUp && isFaulty(0.008)) restartSource()
      if (isFaulty(0.02)) start(follower)
      if (isFaulty(0.1)) follower.machine.urge(queue.nowMs)
      if (follower.machine.refusal !== null && isFaulty(0.03)) {
        follower.mayLose = true
        follower.machine.reset(queue.nowMs)
      }
      drive(follower, null)
    })
  for (let run; (run = queue.next(FAULTS_MS + CALM_MS)) !== null;) run()

  for (const { machine, held } of followers) {
    const isBehind = held?.commits.length !== commits.length || !isPrefix(held.commits, commits)
    if (machine.refusal === null && isBehind) throw new Error('a follower is stuck unnoticed')
    if (machine.refusal !== null && brokenAtMs < 0) throw new Error('a follower refuses its source')
    if (machine.isOrphaned !== (machine.refusal !== null)) throw new Error('a follower is orphaned')
    outcome.refusals += Number(machine.refusal !== null)
  }
  return outcome
}
