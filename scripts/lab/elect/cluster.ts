/**
 * Runs five processes of one program, each on its own host, and records which leader each one
 * follows.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { createWriteStream, mkdirSync, type WriteStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { LabError } from '../lab-error.ts'
import type { LabNetwork } from '../network.ts'
import type { Elector } from './programs.ts'

export interface Naming {
  readonly by: number
  readonly leader: string
  readonly atMs: number
}

interface ClusterDeps {
  readonly network: LabNetwork
  readonly elector: Elector
  readonly logFolder: string | null
  /** Environment of every process. */
  readonly environment: NodeJS.ProcessEnv
  readonly keepsLine: (line: string) => boolean
}

export class Cluster {
  /** Lines of output that `keepsLine` has chosen. */
  readonly lines: Array<{ readonly host: number; readonly text: string }> = []
  readonly #deps: ClusterDeps
  readonly #running = new Map<number, ChildProcess>()
  readonly #startedMs = new Map<number, number>()
  readonly #namings: Naming[] = []
  /** Hosts by the names that the program uses for them. */
  readonly #hosts = new Map<string, number>()
  readonly #looks = new Set<() => void>()

  constructor(deps: ClusterDeps) {
    this.#deps = deps
    if (deps.logFolder !== null) mkdirSync(deps.logFolder, { recursive: true })
  }

  get network(): LabNetwork {
    return this.#deps.network
  }

  get quorum(): number {
    return Math.floor(this.network.size / 2) + 1
  }

  /** Number of processes that have ended although the lab did not kill them. */
  get ended(): number {
    return [...this.#running.values()].filter(
      ({ exitCode, signalCode }) => exitCode !== null || signalCode !== null,
    ).length
  }

  /** @throws LabError when the processes do not agree on a leader in time */
  async startAll(): Promise<void> {
    for (let host = 0; host < this.network.size; host++) this.start(host, true)
    await this.#deps.elector.found(this.network.size)
    await this.settled()
  }

  start(host: number, isNew = false): void {
    const { elector, network, environment } = this.#deps
    const [command = '', ...args] = network.on(host, elector.command(host, isNew))
    const child = spawn(command, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...environment },
    })
    this.#running.set(host, child)
    this.#startedMs.set(host, performance.now())
    const log = this.#openLog(host)
    for (const stream of [child.stdout, child.stderr])
      createInterface({ input: stream }).on('line', (line) => this.#hear(host, line, log))
  }

  kill(host: number): void {
    this.#running.get(host)?.kill('SIGKILL')
    this.#running.delete(host)
  }

  signal(host: number, signal: NodeJS.Signals): void {
    this.#running.get(host)?.kill(signal)
  }

  isRunning(host: number): boolean {
    return this.#running.has(host)
  }

  pidOf(host: number): number {
    return this.#running.get(host)?.pid ?? 0
  }

  /**
   * Returns the host that most processes follow.
   * @throws LabError when there is none
   */
  leader(): number {
    const counts = new Map<number, number>()
    for (const host of this.#running.keys()) {
      const leader = this.#hosts.get(this.#latestOf(host)?.leader ?? '')
      if (leader !== undefined) counts.set(leader, (counts.get(leader) ?? 0) + 1)
    }
    const [first] = [...counts].sort(([, one], [, other]) => other - one)
    if (first === undefined) throw new LabError('nobody leads')
    return first[0]
  }

  /** Returns the leaders that processes have reported since `sinceMs`. */
  namingsSince(sinceMs: number): readonly Naming[] {
    return this.#namings.filter(({ atMs }) => atMs >= sinceMs)
  }

  /** Returns the time until a quorum follows another leader; Infinity after `withinMs`. */
  async follows(former: number, sinceMs: number, withinMs: number): Promise<number> {
    const followers = (): readonly number[] => {
      const byLeader = new Map<string, Map<number, number>>()
      for (const { by, leader, atMs } of this.namingsSince(sinceMs)) {
        if (by === former || this.#hosts.get(leader) === former) continue
        const times = byLeader.get(leader) ?? new Map<number, number>()
        byLeader.set(leader, times)
        if (!times.has(by)) times.set(by, atMs)
      }
      const quorums = [...byLeader.values()].filter(({ size }) => size >= this.quorum)
      return quorums.map((times) => [...times.values()].sort((a, b) => a - b)[this.quorum - 1] ?? 0)
    }
    await this.#until(() => followers().length > 0, withinMs)
    return Math.min(...followers()) - sinceMs
  }

  /**
   * Waits until all running processes follow the same leader.
   * @throws LabError
   */
  async settled(withinMs = 60_000): Promise<void> {
    const isSettled = (): boolean => {
      const leaders = [...this.#running.keys()].map((host) => this.#latestOf(host)?.leader)
      const [first] = leaders
      const leader = this.#hosts.get(first ?? '')
      return leader !== undefined && this.#running.has(leader) && new Set(leaders).size === 1
    }
    if (await this.#until(isSettled, withinMs)) return
    const said = [...this.#running.keys()].map(
      (host) => `host ${host} follows ${this.#latestOf(host)?.leader ?? 'nobody'}`,
    )
    throw new LabError(`no common leader after ${withinMs / 1000} s: ${said.join(', ')}`)
  }

  async stop(): Promise<void> {
    const all = [...this.#running.values()]
    this.#running.clear()
    await Promise.all(
      all.map(
        (child) =>
          new Promise<void>((resolve) => {
            child.once('exit', () => resolve())
            child.kill('SIGKILL')
          }),
      ),
    )
  }

  /** Returns the latest leader that the running process on this host has reported. */
  #latestOf(host: number): Naming | undefined {
    const startedMs = this.#startedMs.get(host) ?? 0
    return this.#namings.findLast(({ by, atMs }) => by === host && atMs >= startedMs)
  }

  #openLog(host: number): WriteStream | null {
    const { logFolder } = this.#deps
    return logFolder === null
      ? null
      : createWriteStream(join(logFolder, `host${host}.log`), { flags: 'a' })
  }

  #hear(host: number, line: string, log: WriteStream | null): void {
    const atMs = performance.now()
    log?.write(`${(performance.timeOrigin + atMs).toFixed(1)} ${line}\n`)
    const named = this.#deps.elector.read(host, line)
    if (named === null) {
      if (this.#deps.keepsLine(line)) this.lines.push({ host, text: line })
      return
    }
    this.#hosts.set(named.self, host)
    this.#namings.push({ by: host, leader: named.leader, atMs })
    for (const look of this.#looks) look()
  }

  /** Checks the condition after each new line. Returns false if it is not met in time. */
  async #until(condition: () => boolean, withinMs: number): Promise<boolean> {
    if (condition()) return true
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const look = (): void => {
      if (condition()) resolve(true)
    }
    const timer = setTimeout(() => resolve(false), withinMs)
    this.#looks.add(look)
    const isTrue = await promise
    clearTimeout(timer)
    this.#looks.delete(look)
    return isTrue
  }
}
