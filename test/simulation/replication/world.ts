/** The hosts of one run, and the history of their writer's record. */
import { DATABASE, Host, type RunningNode } from './host.ts'
import type {
  Policy,
  WriterRecord,
} from '../../../src/databases/replication/takeover/core/record.ts'
import { Cluster } from '../processes/cluster.ts'
import { Judge } from './judge.ts'
import type { Scheduler } from '../processes/scheduler.ts'

export class World extends Cluster {
  readonly judge: Judge
  readonly hosts: readonly Host[]
  readonly policy: Policy | undefined
  readonly counts = { writes: 0, reads: 0, takeovers: 0, handovers: 0, keptAside: 0 }
  /** The hosts at which an operator has forced a takeover. */
  readonly forced = new Set<string>()
  record: WriterRecord | null = null
  /** Called when the record names a follower that takes over. */
  onTakeover: (host: Host) => void = () => undefined

  constructor(scheduler: Scheduler, policy: Policy | undefined, hostCount: number) {
    super(scheduler)
    this.policy = policy
    this.judge = new Judge(scheduler)
    const names = ['a', 'b', 'c'].slice(0, hostCount)
    this.hosts = names.map((name) => new Host(this, this.judge, name, name === 'a' ? policy : null))
    this.coordination.onChange = ({ key, value }) => {
      if (key.startsWith(`writers/${DATABASE}/`))
        this.#handleRecord(JSON.parse(value) as WriterRecord)
    }
  }

  get nodes(): RunningNode[] {
    return this.hosts.flatMap(({ node }) => node ?? [])
  }

  /** The hosts whose nodes take themselves for the primary. */
  get primaries(): Host[] {
    return this.hosts.filter(({ node }) => node?.replica.role === 'primary')
  }

  host(name: string | undefined): Host | undefined {
    return this.hosts.find((host) => host.name === name)
  }

  #handleRecord(record: WriterRecord): void {
    const { epoch, writer, follower, isChallenged, cuts, policy } = record
    const before = this.record
    this.record = record
    const challenge = isChallenged ? ', challenged' : ''
    this.scheduler.note(`record: ${writer.name} in ${epoch} with ${follower?.name}${challenge}`)
    if (before === null || cuts.length === before.cuts.length) return
    this.counts.takeovers++
    const isListed = [before.writer.name, before.follower?.name].includes(writer.name)
    if (!policy.isSynchronous || (this.forced.has(writer.name) && !isListed))
      this.judge.lossyEpoch = epoch
    this.onTakeover(this.host(writer.name) as Host)
  }
}
