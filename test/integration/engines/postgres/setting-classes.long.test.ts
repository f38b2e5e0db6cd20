/** Each setting of PostgreSQL either follows the primary, or is known to be each server's own. */
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  classOf,
  SETTING_CLASSES,
} from '../../../../src/engines/postgres/defaults/setting-classes.ts'
import { patternOf } from '../../../../src/postgres-protocol/settings/harmless-settings.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

/** Categories that concern a server's resources, upkeep and logs. */
const OWN_CATEGORIES =
  /^(?:Autovacuum|Vacuuming|Connections and Authentication|Developer Options|File Locations|Lock Management|Process Title|Query Tuning|Replication|Reporting and Logging|Resource Usage|Statistics|Write-Ahead Log|Client Connection Defaults \/ Shared Library)/

/** The settings of other categories that stay each server's own. None may change a read's rows. */
const OWN = [
  // Only writes and schema changes use these, and they run at the primary.
  `check_function_bodies createrole_self_grant default_table_access_method default_tablespace
  default_toast_compression event_triggers gin_pending_list_limit icu_validation_level
  session_replication_role vacuum_* allow_alter_system`,
  // The host, and the life of a connection.
  `dynamic_library_path extension_control_path temp_tablespaces tcp_* idle_session_timeout
  data_sync_retry recovery_init_sync_method restart_after_crash`,
  // The wording of messages, and the order of rows that a query has left open.
  'lc_messages operator_precedence_warning synchronize_seqscans',
  // These belong to one transaction, and start from their `default_…` settings.
  'transaction_deferrable transaction_isolation transaction_read_only',
].map(patternOf)

describe.skipIf(postgresBin === null)('the settings of PostgreSQL', () => {
  it('are each in one class', async () => {
    const server = await TestServer.create()
    onTestFinished(() => server.remove())
    // Nobody can set an internal one: it comes from the build, the data or the server's role.
    const settings = JSON.parse(
      await server.sql(`SELECT json_agg(json_build_array(lower(name), category, context))
        FROM pg_settings WHERE context <> 'internal'`),
    ) as Array<[name: string, category: string, context: string]>
    const isListed = (name: string): boolean => OWN.some((family) => family.test(name))
    const unclassified = settings.filter(
      ([name, category]) =>
        classOf(name) === null && !isListed(name) && !OWN_CATEGORIES.test(category),
    )
    expect(settings.length).toBeGreaterThan(250)
    expect(unclassified).toEqual([])
    expect([...SETTING_CLASSES.keys()].filter(isListed)).toEqual([])
    // A client's role could not log in with a value that needs a privilege.
    const misjudged = settings.filter(
      ([name, , context]) =>
        classOf(name) !== null && (classOf(name) === 'privileged') !== (context !== 'user'),
    )
    expect(misjudged).toEqual([])
  })
})
