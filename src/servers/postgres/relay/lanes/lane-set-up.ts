/** The SQL that makes a connection a lane, and that shows which sessions it may serve. */
import { MessageWriter } from '../../../../engines/postgres/wire/message-writer.ts'

const TIMEOUT_MS = 100
/** A read may run twice, so it must not write. The server ends those that nobody waits for. */
const LIMITS = `SET default_transaction_read_only = on;
SELECT pg_catalog.set_config(name, '${TIMEOUT_MS}', false) FROM pg_catalog.pg_settings
WHERE CASE name WHEN 'statement_timeout' THEN setting::int NOT BETWEEN 1 AND ${TIMEOUT_MS} END`

/**
 * Identifies a connection's roles and its server, whose names may have passed to others. It has no
 * row for a role with a connection limit, from which a lane must take nothing. Nor has it one with
 * a short `idle_session_timeout`, which would end the own connection of a busy session.
 */
export const IDENTITY_QUERY = `SELECT pg_catalog.concat_ws(' ', login.oid, acting.oid,
  pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time()))
FROM pg_catalog.pg_roles login, pg_catalog.pg_roles acting
WHERE login.rolname = session_user AND acting.rolname = current_user AND login.rolconnlimit < 0
  AND coalesce(pg_catalog.current_setting('idle_session_timeout', true), '0')::interval
    NOT BETWEEN '1 ms' AND '10 s'`

/** Asks when the connection has last read the server's configuration. */
export const LOAD_TIME_QUERY: Buffer = new MessageWriter()
  .query("SELECT pg_catalog.date_part('epoch', pg_catalog.pg_conf_load_time())")
  .take()

/** The settings and identity that all sessions of a lane share. */
export interface LaneSetUp {
  /** The SQL that gives a connection their settings. */
  readonly settings: string
  /** Their answer to `IDENTITY_QUERY`. */
  readonly identity: string
}

/** Returns two batches, whose last value is the connection's identity. */
export function setUpMessages({ settings }: LaneSetUp): Buffer {
  return new MessageWriter()
    .query('DISCARD ALL')
    .query(`${settings}; ${LIMITS}; ${IDENTITY_QUERY}`)
    .take()
}
