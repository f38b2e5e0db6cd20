/** The truth that answers are judged by. */
import type { Promised } from './promises.ts'
import type { Commit, Server, Servers } from './servers.ts'

/** What all sessions of a run share. */
export interface World {
  readonly servers: Servers
  /** The server beside the node. */
  readonly own: Server | null
  /** The commits that the node has acknowledged. */
  readonly throughNode: Commit[]
  cookie: { readonly position: string; readonly commits: readonly Commit[] } | null
  readonly nowMs: () => number
  readonly violate: (promise: Promised, text: string) => void
}

/** The state of the servers when a batch was sent. */
export interface Moment {
  readonly atMs: number
  readonly all: readonly Commit[]
  readonly ofNode: readonly Commit[]
  readonly isReplicaBehind: boolean
  readonly isPrimaryDown: boolean
  readonly writesStarted: number
}

export function momentOf({ servers, own, throughNode, nowMs }: World): Moment {
  return {
    atMs: nowMs(),
    all: [...servers.commits],
    ofNode: [...throughNode, ...(own?.state === 'up' ? own.log : [])],
    isReplicaBehind: servers.replica.log.length < servers.primary.log.length,
    isPrimaryDown: servers.primary.state === 'down',
    writesStarted: servers.writesStarted,
  }
}
