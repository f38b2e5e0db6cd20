/**
 * A pooled connection to a PostgreSQL server, borrowed by a client session that speaks the protocol
 * itself. Between transactions it is parked: the session gets it back, unless another caller needs
 * it first.
 */
import { CodeReading } from './code-reading.ts'

/** How the server has described a statement; null for a part that it has not described. */
export interface StatementShape {
  /** The message ParameterDescription. */
  parameters: Buffer | null
  /** The message RowDescription or NoData. */
  columns: Buffer | null
}

export interface PreparedStatement extends StatementShape {
  /** The client's Parse message. */
  readonly message: Buffer
}

/** Tells a database from an earlier one of its name. */
export interface DatabaseIdentity {
  /** The system identifier that a primary shares with its replicas, a slash, and the name. */
  readonly name: string
  readonly oid: string
}

/** Traces of earlier sessions on a connection. */
export interface LinkState {
  /** Statements by name; null if the server's version of the statement is unknown. */
  readonly prepared: Map<string, PreparedStatement | null>
  /** SQL that gives the session its settings; empty for those of the login, null if unknown. */
  settings: string | null
  /** Last user of the connection. The server resets it for any other. */
  user: object | null
  /** Statements may have left what is not carried along, such as the values of sequences. */
  mayHaveTraces: boolean
  /** Settings that the server has reported by `ParameterStatus`. */
  readonly reported: Map<string, string>
  /** The server's process, which notifications name as their sender; 0 if it is not known. */
  readonly processId: number
  /** The present user has asked for that number, and may be cancelled by it. */
  isProcessKnown: boolean
  /** A transaction pooler gives the server's session to others between two transactions. */
  readonly isShared: boolean
  /** It is known that no pooler of any kind stands before the server. */
  readonly isDirect: boolean
  /** Null if the server or the peer does not report it. */
  readonly database: DatabaseIdentity | null
  readonly code: CodeReading
  /**
   * The server is a replica with `hot_standby_feedback = on` or `max_standby_streaming_delay = -1`,
   * so that long reads can finish there. Follows a reload. False if a peer does not report it.
   */
  allowsLongReads: boolean
  /** The `reedbase.…` settings from `ALTER ROLE` and `ALTER DATABASE`; null without any. */
  meshSettings: Readonly<Record<string, string>> | null
}

/** The state of a connection on which nothing has run since its login or DISCARD ALL. */
export function freshState(
  reported: Map<string, string>,
  {
    processId = 0,
    isShared = false,
    isDirect = false,
    allowsLongReads = false,
    database = null,
    meshSettings = null,
  }: Partial<
    Pick<
      LinkState,
      'processId' | 'isShared' | 'isDirect' | 'allowsLongReads' | 'database' | 'meshSettings'
    >
  > = {},
  code = new CodeReading(),
): LinkState {
  return {
    prepared: new Map(),
    settings: '',
    user: null,
    mayHaveTraces: false,
    isProcessKnown: false,
    reported,
    processId,
    isShared,
    isDirect,
    database,
    code,
    allowsLongReads,
    meshSettings,
  }
}

/** Records that DISCARD ALL comes before all else on the connection. */
export function handleDiscarded(state: LinkState): void {
  state.prepared.clear()
  state.settings = ''
  state.user = null
  state.mayHaveTraces = false
}

/**
 * `failed`: the connection has closed. `stopped`: it has ended because its server has stopped, is
 * silent, or was replaced as the primary. `crashed`: its own process has died. `taken`: another
 * caller needs it while it is parked. `idle`: another caller needs it, and the client has been idle
 * for too long.
 */
export type LinkLoss = 'failed' | 'stopped' | 'crashed' | 'taken' | 'idle'

/** The reported setting that is `on` while the server is a standby, and so cannot write. */
export const IN_HOT_STANDBY = 'in_hot_standby'

export function isStandby({ reported }: LinkState): boolean {
  return reported.get(IN_HOT_STANDBY) === 'on'
}

/** Returns the server's major version; NaN if it has reported none. */
export function serverVersionOf({ reported }: LinkState): number {
  return Number.parseInt(reported.get('server_version') ?? '', 10)
}

export interface LinkReceiver {
  /**
   * The bytes stay valid until the call returns.
   * @param serverMs how long the server took for this answer, if a peer has timed that
   */
  handleData(chunk: Buffer, serverMs?: number): void
  /** The server takes data again after `write` returned false. */
  handleDrained(): void
  handleLost(loss: LinkLoss): void
  /**
   * Another caller waits for a connection. Called for receivers that hold theirs between
   * transactions without parking it, such as a session at another node.
   */
  handleWanted?(): void
  /** The peer has dropped the messages of `writeIfLevel`. The connection is as it was before. */
  handleNotLevel?(): void
  /** The link's `allowsLongReads` has changed. */
  handleServerChange?(): void
  /** Ends the session because of a bug in the link, which has been reported. */
  readonly handleUnexpected?: (error: Error) => void
  /**
   * Another caller needs the parked connection. Returns false if the receiver has to ask the server
   * what it has left there; it parks or pins the connection afterwards. Absent: true.
   */
  letGo?(): boolean
  /** Whether the server has done everything, and waits for the client. */
  isQuiet(): boolean
}

/** Stands in while a connection is idle. */
export const NO_RECEIVER: LinkReceiver = {
  handleData: () => undefined,
  handleDrained: () => undefined,
  handleLost: () => undefined,
  isQuiet: () => true,
}

/** Borrows a connection for a session that logs in. Null unless one is free at once. */
export type LoginLender = (receiver: LinkReceiver) => Promise<ServerLink | null>

export interface ServerLink {
  /** Gets the link's events. It begins as the borrower's, who may put another in its place. */
  receiver: LinkReceiver
  readonly state: LinkState
  /** The database has `pool=session`: the session is to keep a connection for its whole life. */
  readonly isForSession: boolean
  /** The connection must not pass to another session, because a login trigger has prepared it. */
  readonly isSingleUse?: boolean
  /** Others wait for the connection, so that the session has it only for its turn. */
  readonly isWanted?: boolean
  /** Returns false when the server takes no more: wait for `handleDrained`. */
  write(messages: Buffer): boolean
  /**
   * Sends a read that the peer passes to its replica only once that is level with the primary of
   * `history`. Nothing else may be written until the answer or `handleNotLevel` has come. Absent
   * unless the connection leads through a peer that can check this.
   */
  readonly writeIfLevel?: ((messages: Buffer, history: string) => void) | undefined
  pause(): void
  resume(): void
  /**
   * Asks the server to cancel the running statement. Resolves when the server has the request, or
   * after a timeout, and never rejects. Later writes reach the server only then.
   */
  cancel(): Promise<void>
  /** The session is between two transactions. Others may have the connection after its turn. */
  park(): void
  /** Takes the parked connection back. Returns false if another caller has it. */
  unpark(): boolean
  /** Borrows another connection like this one, which has gone. Null unless one is free at once. */
  again?(): ServerLink | null
  /** Lends such connections to later sessions. It keeps nothing of this one alive. */
  readonly forLogin?: LoginLender
  /** Whether the limit allows a statement that pins the connection. */
  mayPin(): boolean
  /**
   * Takes the connection out of the shared pool, for a session with state that cannot move, such as
   * a temporary table. This never fails, because the state may exist already.
   */
  pin(): void
  unpin(): void
  /**
   * `dirty`: the session may leave state, which is removed at once. The connection may then get
   * `nextSettings`, which the next client is likely to ask for. `broken`: a query may still run.
   */
  release(state: 'clean' | 'dirty' | 'broken', nextSettings?: string): void
}
