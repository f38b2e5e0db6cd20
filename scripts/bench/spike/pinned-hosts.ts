/** Imitates a small virtual machine: a host with one core to itself, and no quota. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { allowedCpus } from '../../../src/base/process/granted.ts'
import { defer } from '../overload/cleanup.ts'
import { Host } from '../overload/host.ts'

/** Uses CPU affinity, which a node reads like a cpuset, with either version of control groups. */
class PinnedHost extends Host {
  readonly #cpus: readonly number[]

  constructor(name: string, cpus: readonly number[]) {
    super(name)
    this.#cpus = cpus
  }

  override limit(): void {
    // A pinned host has no quota.
  }

  override add(pid: number): void {
    pin(pid, this.#cpus)
    super.add(pid)
  }
}

/**
 * Returns the hosts of the primary, the entry, the idle copy and the twin. The entry and the twin
 * get the first core. The other hosts and this process share the rest until the clean-up.
 */
export function createPinnedHosts(): Host[] {
  const all = allowedCpus()
  const [first, rest] = [all.slice(0, 1), all.slice(1)]
  pin(process.pid, rest)
  defer(() => Promise.resolve(pin(process.pid, all)))
  return [rest, first, rest, first].map((cpus, at) => {
    const host = new PinnedHost(`pinned${at}`, cpus)
    defer(() => host.remove())
    return host
  })
}

function pin(pid: number, cpus: readonly number[]): void {
  const args = ['--all-tasks', '--pid', '--cpu-list', cpus.join(), `${pid}`]
  const { status, error, stderr } = spawnSync('taskset', args, { encoding: 'utf8' })
  // A child process may end at any moment.
  if (status !== 0 && existsSync(`/proc/${pid}`))
    throw new Error(`taskset could not pin process ${pid}: ${error?.message ?? stderr}`)
}
