/** Runs a written sequence of commands and faults against the simulated copies. */
import { mount } from './system-calls.ts'
import { unmergedFolderOf } from '../../../src/databases/replication/paths.ts'
import type { Change } from '../../../src/databases/replication/takeover/policy-changes.ts'
import type { EngineTransaction } from '../../../src/engines/engine.ts'
import { Scheduler } from '../processes/scheduler.ts'
import { commitOf, readContent, type WriteKind } from './engine.ts'
import { DATABASE, type Host, type RunningNode } from './host.ts'
import { isSettled, POLICIES } from './scenario.ts'
import { World } from './world.ts'

export const NEVER = new AbortController().signal

export interface Setting {
  readonly policy?: keyof typeof POLICIES
  readonly nodes?: 2 | 3
  /** The script starts the nodes itself. */
  readonly isStopped?: boolean
  readonly seed?: number
}

/** Returns the body of a test. At its start `a` is the primary, and `b` its first follower. */
export function script(
  setting: Setting,
  steps: (copies: Copies) => Promise<void>,
): () => Promise<void> {
  return async () => {
    const copies = new Copies(setting)
    const unmount = mount(
      copies.hosts.map(({ disk }) => disk),
      copies.scheduler.random,
    )
    const run = async (): Promise<void> => {
      if (setting.isStopped !== true) await copies.startAll()
      await steps(copies)
    }
    await copies.run(run).finally(unmount)
  }
}

export class Copies extends World {
  readonly a = this.hosts[0] as Host
  readonly b = this.hosts[1] as Host
  readonly c = this.hosts[2] as Host
  #statements = 0

  constructor({ policy = 'sync=1, failover=auto', nodes = 2, seed = 1 }: Setting) {
    super(new Scheduler(seed), POLICIES[policy], nodes)
  }

  async startAll(): Promise<void> {
    for (const host of this.hosts) {
      host.start()
      await this.scheduler.pass(300)
    }
    await this.settle()
  }

  pass(ms: number): Promise<void> {
    return this.scheduler.pass(ms)
  }

  /** Returns the time that it took. @throws Error */
  async until(holds: () => boolean, withinMs = 30_000): Promise<number> {
    const startMs = this.scheduler.nowMs
    if (await this.scheduler.until(holds, withinMs)) return this.scheduler.nowMs - startMs
    throw new Error(`this has not come within ${withinMs} ms: ${holds.toString()}`)
  }

  /** Waits until one node writes and all others follow it. */
  settle(withinMs?: number): Promise<number> {
    return this.until(() => isSettled(this), withinMs)
  }

  node({ node, name }: Host): RunningNode {
    if (node === null) throw new Error(`${name} is down`)
    return node
  }

  /** The names of the nodes that take themselves for the primary. */
  get writers(): string {
    return this.primaries.map(({ name }) => name).join()
  }

  at<T>(host: Host, work: (node: RunningNode) => Promise<T>): Promise<T> {
    const node = this.node(host)
    return this.finish(node.process, () => work(node))
  }

  /** Returns the time that the work took to fail, with its error. */
  async refusal(
    work: () => Promise<unknown>,
  ): Promise<{ code: unknown; text: string; seconds: number }> {
    const startMs = this.scheduler.nowMs
    const [outcome] = await Promise.allSettled([work()])
    if (outcome.status === 'fulfilled') throw new Error(`this was not refused: ${work.toString()}`)
    const { code, message, nextStep } = outcome.reason as Record<string, unknown>
    const seconds = Math.round((this.scheduler.nowMs - startMs) / 1000)
    return { code, text: `${String(message)}. ${String(nextStep)}`, seconds }
  }

  /** Returns the number of the commit. */
  async write(host: Host, kind: WriteKind = 'rows'): Promise<number> {
    const request = { sql: `${kind} ${++this.#statements}`, parameters: [], signal: NEVER }
    return commitOf(await this.at(host, ({ engine }) => engine.execute(request)))
  }

  /** Returns the number of the last commit that the copy has. */
  async read(host: Host): Promise<number> {
    const request = { sql: 'read', parameters: [], signal: NEVER }
    return commitOf(await this.at(host, ({ engine }) => engine.execute(request)))
  }

  begin(host: Host, access: 'read' | 'write' = 'write'): Promise<EngineTransaction> {
    return this.at(host, ({ engine }) => engine.begin({ access, signal: NEVER }))
  }

  /** Runs `rdb db:promote` for a node. */
  promote({ name }: Host, at: Host = this.host(name) as Host): Promise<void> {
    return this.at(at, async ({ replication }) => {
      let isRepeat = false
      while (!(await replication.promote(DATABASE, { peerId: name, name }, isRepeat)))
        isRepeat = true
    })
  }

  /** Forces a takeover, and returns the warning. */
  force(host: Host, signal = NEVER): Promise<string> {
    return this.at(host, async ({ takeover }) => {
      let warning = ''
      for await (const risk of takeover.force(DATABASE, signal)) warning += risk
      return warning
    })
  }

  changePolicy(host: Host, settings: Change['settings']): Promise<unknown> {
    return this.at(host, ({ changePolicy }) => changePolicy({ database: DATABASE, settings }))
  }

  /** Kills a node, and waits until the others know. */
  async kill(host: Host): Promise<void> {
    host.kill()
    for (const { membership } of this.nodes) membership.declareFailed(host.name)
    await this.pass(1)
  }

  async restart(host: Host): Promise<void> {
    host.kill()
    host.start()
    await this.until(() => host.node !== null)
  }

  /** Counts the lines of the logs that match. */
  logged(form: RegExp): number {
    return this.scheduler.trace.filter((line) => form.test(line)).length
  }

  /** The last commit of each file that a node has kept aside. */
  keptAside({ disk, folder }: Host): number[] {
    const unmerged = unmergedFolderOf(folder)
    const names = disk.list(unmerged).filter((name) => !name.endsWith('.wal'))
    return names.map((name) => readContent(disk, `${unmerged}/${name}`).commit)
  }
}
