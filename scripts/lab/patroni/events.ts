/** What the Patroni lab records. Times are those of `Date.now()`. */
import type { ServerName } from '../postgres/deployment.ts'

export interface Span {
  readonly startedMs: number
  readonly endedMs: number
}

/** A change of the primary. It ends with the first commit of a direct probe on the new one. */
export interface Change extends Span {
  readonly kind: 'switchover' | 'kill'
  readonly from: ServerName
  readonly to: ServerName
  readonly toPort: number
  /** When the probe saw the new primary leave recovery. It commits once a replica follows it. */
  readonly promotedMs: number
}

export const writeKinds = ['simple', 'extended', 'one-message', 'transfer', 'cancelled'] as const
export type WriteKind = (typeof writeKinds)[number]

interface ClientEvent extends Span {
  readonly node: string
  /** Each node has one client for each kind of write. */
  readonly client: WriteKind
  /** The first error, with its SQLSTATE; null if there was none. */
  readonly failure: string | null
}

export interface Write extends ClientEvent {
  readonly type: 'write'
  readonly id: number
  /** The answer to each request that was sent, as lines of `Connection`. */
  readonly answers: ReadonlyArray<readonly string[]>
  /** False if the client gave up before it sent the request that commits. */
  readonly isCommitSent: boolean
}

/** Looks for an acknowledged write, through another node. */
export interface Read extends ClientEvent {
  readonly type: 'read'
  readonly id: number
  /** The port of the server that found the row; null if none did. */
  readonly foundAtPort: number | null
}

export interface Login extends ClientEvent {
  readonly type: 'login'
}

export type Event = Write | Read | Login

/** A row of the table `log`. A transfer adds one for each of its two accounts. */
export interface Row {
  readonly id: number
  readonly part: 'only' | 'debit' | 'credit'
  /** The port of the server that inserted it. */
  readonly port: number
  readonly insertedMs: number
}
