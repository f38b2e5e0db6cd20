/**
 * Imitates a small machine with a control group that has a CPU quota, in version 1 or 2. A node
 * inside it reports its load against that quota, as it does in a container.
 */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../../test/support/processes/nodes.ts'
import { ownPrefix } from '../../lab/ownership.ts'
import { signalAll } from '../../lab/postgres/folder.ts'

/** The share of a core that a host has by default. */
const CORES = 1 / 3
/** With the usual 100 ms, a host would run at full speed and then stand still for 67 ms. */
const PERIOD_US = 20_000
const ROOT = '/sys/fs/cgroup'
const isVersion2 = existsSync(join(ROOT, 'cgroup.controllers'))

export class Host {
  /** Version 1 may have separate trees for the quota and for the count of CPU time. */
  readonly #quotaFolder: string
  readonly #usageFolder: string
  readonly #cores: number
  readonly #periodUs: number

  /** @throws Error if this user or system cannot limit the CPU of a group */
  constructor(name: string, cores = CORES, periodUs = PERIOD_US) {
    this.#cores = cores
    this.#periodUs = periodUs
    this.#quotaFolder = join(ROOT, isVersion2 ? '' : 'cpu', ownPrefix + name)
    this.#usageFolder = join(ROOT, isVersion2 ? '' : 'cpuacct', ownPrefix + name)
    try {
      for (const folder of this.#folders) if (!existsSync(folder)) mkdirSync(folder)
      this.limit()
    } catch (error) {
      this.#removeFolders()
      throw error
    }
  }

  /** Sets the quota, by default to the host's own. */
  limit(cores = this.#cores): void {
    const quotaUs = Math.round(cores * this.#periodUs)
    const limits = isVersion2
      ? { 'cpu.max': `${quotaUs} ${this.#periodUs}` }
      : { 'cpu.cfs_period_us': `${this.#periodUs}`, 'cpu.cfs_quota_us': `${quotaUs}` }
    for (const [file, text] of Object.entries(limits))
      writeFileSync(join(this.#quotaFolder, file), text, { flag: 'r+' })
  }

  /** Moves a process here, with its children. Later children start here. */
  add(pid: number): void {
    try {
      for (const folder of this.#folders) writeFileSync(join(folder, 'cgroup.procs'), `${pid}`)
      for (const child of numbersIn(`/proc/${pid}/task/${pid}/children`)) this.add(child)
    } catch (error) {
      // A child may end at any moment.
      if (existsSync(`/proc/${pid}`)) throw error
    }
  }

  /** Returns a function that gives the use of the quota since this call, in percent. */
  meter(): () => number {
    const [usedMs, startedMs] = [this.#cpuMs(), performance.now()]
    return () =>
      Math.round((100 * (this.#cpuMs() - usedMs)) / (performance.now() - startedMs) / this.#cores)
  }

  /** CPU time that the processes of this host have used. */
  #cpuMs(): number {
    if (!isVersion2) return (numbersIn(join(this.#usageFolder, 'cpuacct.usage'))[0] ?? NaN) / 1e6
    const stat = readFileSync(join(this.#usageFolder, 'cpu.stat'), 'utf8')
    return Number(/usage_usec (\d+)/.exec(stat)?.[1]) / 1e3
  }

  /** Kills every process of this host, and waits until all have ended. */
  async kill(): Promise<void> {
    await until('the processes of a host to end', () => {
      const pids = numbersIn(join(this.#quotaFolder, 'cgroup.procs'))
      signalAll(pids, 'SIGKILL')
      return pids.length === 0
    })
  }

  async remove(): Promise<void> {
    await this.kill()
    this.#removeFolders()
  }

  get #folders(): readonly string[] {
    return [this.#quotaFolder, this.#usageFolder]
  }

  #removeFolders(): void {
    for (const folder of this.#folders) if (existsSync(folder)) rmdirSync(folder)
  }
}

/** Says why this user or system cannot make a host; null if it can. */
export async function findHostLack(): Promise<string | null> {
  try {
    await new Host('probe').remove()
    return null
  } catch (error) {
    return `limiting the CPU needs root and control groups: ${(error as Error).message}`
  }
}

function numbersIn(path: string): number[] {
  return (readFileSync(path, 'utf8').match(/\d+/g) ?? []).map(Number)
}
