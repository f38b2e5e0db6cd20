/**
 * Interfaces between a client's connection and the session behind it. A connection logs the client
 * in and passes on whole messages; a session answers them. There are two kinds: one relays the
 * messages to PostgreSQL servers, the other asks any engine of the mesh.
 */
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import type { PostgresInspection } from './inspection.ts'

export interface ClientOutput {
  /**
   * Sends whole messages. Returns false when the client reads too slowly: wait for `handleDrained`.
   */
  write(messages: Buffer): boolean
  /** Sends the last messages and closes the connection. */
  end(messages?: Buffer): void
  /** Pauses or resumes what the client sends. */
  setReading(isReading: boolean): void
}

export interface Login {
  readonly database: string
  readonly user: string
  /** Further settings of the startup packet, such as `application_name` and `options`. */
  readonly settings: ReadonlyMap<string, string>
}

export interface SessionNeeds {
  readonly login: Login
  /** What the user may do; null without limits. */
  readonly rights: ClientRights | null
  /** Identifies the session to its client, as `pg_backend_pid()` does. */
  readonly processId: number
  readonly output: ClientOutput
  readonly inspection: PostgresInspection
}

export interface ClientSession {
  /**
   * Begins the session, and returns the settings that the client is told (`ParameterStatus`). The
   * client sends nothing until then.
   * @throws MeshError which ends the connection
   */
  begin(): Promise<Readonly<Record<string, string>>>
  /**
   * Handles whole messages, as `ClientMessages.push` returns them. The bytes stay valid until the
   * next call of the event loop only; copy what is kept.
   */
  receive(messages: Buffer): void
  /** The client has read what was waiting for it. */
  handleDrained(): void
  /** Cancels the running statement, as another connection with this one's key asks. */
  cancel(): void
  /** Waits for the end of the current transaction, at most until the signal aborts. */
  drain(signal: AbortSignal): Promise<void>
  /** The connection is closed. Rolls back what is open. */
  close(): void
}
