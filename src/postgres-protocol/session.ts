/**
 * Interfaces between a client's connection and the session behind it. A connection logs the client
 * in and passes on whole messages; a session answers them. The relay's sessions pass them to
 * PostgreSQL servers, and the emulation's run them on DuckDB.
 */
import type { ClientRights } from '../query-protocol/core/client-rights.ts'

/** The numbers of logins begin above Linux's process IDs, so that none names a server's process. */
export const LOGIN_NUMBER_MIN = 2 ** 22

export interface ClientOutput {
  /**
   * Sends whole messages. Returns false when the client reads too slowly: wait for `handleDrained`.
   */
  write(messages: Buffer): boolean
  /** Sends the last messages and closes the connection. */
  end(messages?: Buffer): void
  /** Pauses or resumes reading from the client. */
  setReading(isReading: boolean): void
}

export interface Login {
  readonly database: string
  readonly user: string
  /** Further settings of the startup packet, such as `application_name` and `options`. */
  readonly settings: ReadonlyMap<string, string>
}

export interface SessionDeps {
  readonly login: Login
  /** Rights of the user; null if they are unlimited. */
  readonly rights: ClientRights | null
  /** Identifies the session to its client, as `pg_backend_pid()` does. */
  readonly processId: number
  readonly output: ClientOutput
}

export type ClientState = 'login' | 'idle' | 'active' | 'idle in transaction' | 'waiting' | 'paused'

export interface Activity {
  readonly state: ClientState
  /** The start of the wait, in the states `waiting` and `paused`. */
  readonly sinceMs?: number
  readonly isPinned?: boolean
  /** Present while a PostgreSQL server works for the session; null if its process is not known. */
  readonly processId?: number | null
}

export interface ClientSession {
  readonly activity: Activity
  /** The current `application_name`. Absent: that of the login. */
  readonly application?: string
  /** The address of the session's last PostgreSQL server, or the name of the node beside it. */
  readonly server?: string | undefined
  /**
   * Begins the session, and returns the settings to report to the client (`ParameterStatus`). The
   * client sends nothing until then.
   * @throws MeshError which ends the connection
   */
  begin(): Promise<Readonly<Record<string, string>>>
  /** Handles whole messages, as `ClientMessages.push` returns them. The session may keep them. */
  receive(messages: Buffer): void
  /** Resumes output after the client has read the buffered messages. */
  handleDrained(): void
  /** The bytes that the client lacks of a message. No other can follow until it has them. */
  readonly missingBytes?: number
  /**
   * Cancels the running statement, for a cancel request with this session's key. If the request has
   * to travel, returns a promise that resolves when the server has it, or after a timeout.
   */
  cancel(): Promise<void> | void
  /** Waits for the end of the current transaction, at most until the signal aborts. */
  drain(signal: AbortSignal): Promise<void>
  /** Ends the session once its connection is ending, and rolls back an open transaction. */
  close(): void
}
