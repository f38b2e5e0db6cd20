/** Three nodes that vote and hold one DuckDB database, whatever network connects them. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import type { GroupView } from '../../../src/coordination/views.ts'
import type {
  NodesView,
  NodeView,
  PromotionView,
  ReplicationView,
} from '../../../src/databases/views.ts'
import type { ControlRequest } from '../../../test/support/control-requests.ts'
import { eventually } from '../copies/site.ts'
import type { LabNode } from '../lab-node.ts'

export const DATABASE = 'sales'
export const HOSTS = [0, 1, 2] as const
export const SYNCHRONOUS = 'failover=auto'

/** The hosts by their part, at one moment. */
export interface Parts {
  readonly primary: number
  /** The synchronous follower; without one, the first other copy. */
  readonly follower: number
  readonly third: number
}

export abstract class VotingHosts {
  readonly folder: string
  protected readonly nodes: LabNode[] = []
  readonly #isSynchronous: boolean

  /** `settings` are those of the primary. */
  constructor(folder: string, settings: string) {
    this.folder = folder
    this.#isSynchronous = settings.includes('sync=1')
  }

  node(host: number): LabNode {
    return this.nodes[host] as LabNode
  }

  /** The folder that holds all data of a host. */
  diskOf(host: number): string {
    return join(this.folder, `host${host}`)
  }

  logOf(host: number): string {
    return readFileSync(join(this.folder, `host${host}.log`), 'utf8')
  }

  /** The copies as one host shows them. */
  async copiesAt(host: number): Promise<readonly NodeView[]> {
    return (await this.#ask<NodesView>(host, { method: 'nodes', database: DATABASE })).nodes
  }

  /** The state of a host's own copy; undefined while it is neither source nor follower. */
  async ownCopyAt(host: number): Promise<ReplicationView | undefined> {
    return (await this.copiesAt(host)).find(({ type }) => type === 'local')?.replication
  }

  /** @throws Error unless a host leads a group in which all can vote */
  async leader(): Promise<number> {
    const { leader, voters } = await this.#ask<GroupView>(0, { method: 'coordination-status' })
    const voting = voters.filter(({ isUp, problem }) => isUp && problem === undefined)
    if (leader === null || voting.length < HOSTS.length)
      throw new Error('a voter is down or cannot vote, or none leads')
    return hostOf(leader.name)
  }

  /** Waits until all hosts use one primary, which has listed a follower if it is to have one. */
  settled(): Promise<Parts> {
    return eventually('one primary that all copies follow', async () => {
      const views = await Promise.all(HOSTS.map((host) => this.copiesAt(host)))
      const primaries = views.map((view) =>
        view.filter(({ role }) => role === 'primary').map(({ name }) => hostOf(name)),
      )
      const primary = primaries[0]?.[0]
      if (primary === undefined || primaries.some((found) => found.join() !== `${primary}`))
        throw new Error(`the hosts take these for primaries: ${JSON.stringify(primaries)}`)
      const follower = this.#isSynchronous ? this.#listedBy(primary) : Number(primary === 0)
      if (follower === null) throw new Error(`host${primary} has no synchronous follower`)
      return { primary, follower, third: 3 - primary - follower }
    })
  }

  /** Does what `rdb db:promote` does on a host. @throws MeshError */
  async promote(host: number): Promise<void> {
    for (let isRepeat = false; ; isRepeat = true) {
      const request = {
        method: 'database-promote',
        database: DATABASE,
        to: null,
        isRepeat,
      } as const
      if ((await this.#ask<PromotionView>(host, request)).isPending !== true) return
    }
  }

  /** Ends all processes, and leaves their data. */
  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill(true)))
  }

  /** Starts the nodes, and founds their coordination group. */
  protected async foundGroup(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.client()))
    await eventually('all nodes to meet', async () => {
      const members = await this.#ask<Array<{ state: string }>>(0, { method: 'members' })
      if (members.filter(({ state }) => state === 'alive').length < HOSTS.length)
        throw new Error('some are missing')
    })
    await eventually('a coordination group', async () => {
      await Promise.allSettled([this.#ask(0, { method: 'coordination-init' })])
      await this.leader()
    })
  }

  #listedBy(primary: number): number | null {
    const lines = this.logOf(primary).matchAll(
      /host(\d) is the synchronous follower|is no longer the synchronous|This node follows|has taken over the writes|handed/g,
    )
    const host = [...lines].at(-1)?.[1]
    return host === undefined ? null : Number(host)
  }

  async #ask<T>(host: number, request: ControlRequest): Promise<T> {
    return (await callControlOnce({ dataDir: this.diskOf(host) }, request)) as T
  }
}

function hostOf(name: string): number {
  return Number(name.slice('host'.length))
}
