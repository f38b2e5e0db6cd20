/**
 * A connection to a PostgreSQL server that is lent to a client's session, which speaks the protocol
 * itself. Between transactions it is parked: the session finds it again, unless somebody else needs
 * it in the meantime.
 */

/** Traces of earlier sessions on a connection. */
export interface LinkState {
  /** Parse messages by the name of their statement; null if what the server has is unknown. */
  readonly prepared: Map<string, Buffer | null>
  /** SQL that gives the session its settings; empty for those of the login, null if unknown. */
  settings: string | null
  /** Last user of the connection. Another one resets it first if `mayHaveTraces`. */
  user: object | null
  /** A function or trigger may have left settings that nobody has asked for. */
  mayHaveTraces: boolean
  /** Settings that the server has reported by `ParameterStatus`. */
  readonly reported: Map<string, string>
}

/** The state of a connection on which nothing has run since its login or DISCARD ALL. */
export function freshState(reported: Map<string, string>): LinkState {
  return { prepared: new Map(), settings: '', user: null, mayHaveTraces: false, reported }
}

/**
 * `failed`: the connection has ended. `taken`: somebody else needs it while it is parked. `idle`:
 * somebody else needs it, and the client has let it wait for too long.
 */
export type LinkLoss = 'failed' | 'taken' | 'idle'

export interface LinkReceiver {
  /** The bytes stay valid until the call returns. */
  handleData(chunk: Buffer): void
  /** The server takes data again after `write` returned false. */
  handleDrained(): void
  handleLost(loss: LinkLoss): void
  /**
   * Somebody else waits for a connection. Called for receivers that keep theirs between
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
  /** Asks the server to stop what runs. */
  cancel(): void
  /** The session is between two transactions, and may be without a link for now. */
  park(): void
  /** Returns false when somebody else has the connection. */
  unpark(): boolean
  /** Whether the next transaction may run here. Absent: always. */
  fits?(): boolean
  /**
   * Keeps the connection for the session, which has something on it that cannot move, such as a
   * temporary table. Returns false when too many connections are kept already.
   */
  pin(): boolean
  unpin(): void
  /**
   * `dirty`: the session leaves something that nobody must find. `broken`: something may still be
   * under way.
   */
  release(state: 'clean' | 'dirty' | 'broken'): void
}
