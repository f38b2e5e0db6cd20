/**
 * A pooled connection to a PostgreSQL server, borrowed by a client session that speaks the protocol
 * itself. Between transactions it is parked: the session gets it back, unless another caller needs
 * it first.
 */

/** Traces of earlier sessions on a connection. */
export interface LinkState {
  /** Parse messages by statement name; null if the server's version of the statement is unknown. */
  readonly prepared: Map<string, Buffer | null>
  /** SQL that gives the session its settings; empty for those of the login, null if unknown. */
  settings: string | null
  /** Last user of the connection. Another user resets the connection first if `mayHaveTraces`. */
  user: object | null
  /** A function or trigger may have changed settings unnoticed. */
  mayHaveTraces: boolean
  /** Settings that the server has reported by `ParameterStatus`. */
  readonly reported: Map<string, string>
}

/** The state of a connection on which nothing has run since its login or DISCARD ALL. */
export function freshState(reported: Map<string, string>): LinkState {
  return { prepared: new Map(), settings: '', user: null, mayHaveTraces: false, reported }
}

/**
 * `failed`: the connection has closed. `taken`: another caller needs it while it is parked. `idle`:
 * another caller needs it, and the client has been idle for too long.
 */
export type LinkLoss = 'failed' | 'taken' | 'idle'

export interface LinkReceiver {
  /** The bytes stay valid until the call returns. */
  handleData(chunk: Buffer): void
  /** The server takes data again after `write` returned false. */
  handleDrained(): void
  handleLost(loss: LinkLoss): void
  /**
   * Another caller waits for a connection. Called for receivers that hold theirs between
   * transactions without parking it, such as a session at another node.
   */
  handleWanted?(): void
  /** Whether the server has done everything, and waits for the client. */
  isQuiet(): boolean
}

export interface ServerLink {
  readonly state: LinkState
  /** Returns false when the server takes no more: wait for `handleDrained`. */
  write(messages: Buffer): boolean
  pause(): void
  resume(): void
  /** Asks the server to cancel the running statement. */
  cancel(): void
  /** The session is between two transactions, and may be without a link for now. */
  park(): void
  /** Takes the parked connection back. Returns false if another caller has it. */
  unpark(): boolean
  /** Whether the next transaction may run here. Absent: always. */
  fits?(): boolean
  /**
   * Pins the connection to a session with state that cannot move, such as a temporary table.
   * Returns false if too many connections are pinned already.
   */
  pin(): boolean
  unpin(): void
  /**
   * `dirty`: the session leaves state that others must not see. `broken`: a query may still run.
   */
  release(state: 'clean' | 'dirty' | 'broken'): void
}
