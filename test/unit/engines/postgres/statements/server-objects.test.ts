import { afterAll, describe, expect, it } from 'vitest'
import { StatementClassifier } from '../../../../../src/engines/postgres/statements/classifier.ts'
import { showsXidAge } from '../../../../../src/engines/postgres/statements/server-objects.ts'
import { codeQueryOf } from '../../../../support/statement-kinds.ts'

const classifier = new StatementClassifier(codeQueryOf(() => []))
afterAll(() => classifier.close())

describe('what depends on the server', () => {
  it.each([
    ['pg_catalog."pg_current_snapshot"()', 'primary', 'read'],
    ['* FROM pg_get_replication_slots()', 'own', 'setting'],
    ['* FROM public.pg_stat_statements', 'own', 'setting'],
    ['CASE WHEN pg_is_in_recovery() THEN NULL ELSE pg_current_wal_lsn() END', 'own', 'setting'],
    ['max(age(backend_xmin)) FROM pg_stat_activity', 'own', 'read'],
    ['age(relfrozenxid), mxid_age(relminmxid) FROM pg_class', 'own', 'read'],
    ['pg_current_snapshot() FROM pg_class', 'primary', 'read'],
    ['pg_current_snapshot(), pg_backend_pid() FROM outbox', 'primary', 'read'],
    ['pg_database_size(1)', 'own', 'read'],
    ['* FROM pg_available_extensions', 'own', 'read'],
    ["pg_snapshot_xmin('3:4:'), my_txid_current()", 'any', 'read'],
  ])('SELECT %s needs the server %s, as a %s', async (rest, server, effect) => {
    expect(await classifier.kindsOf(`SELECT ${rest}`)).toMatchObject([{ server, effect }])
  })

  it.each([
    ['age(xmin)', true],
    ['pg_catalog.AGE( d."datfrozenxid" )', true],
    ['age(n::text::xid)', true],
    ['age(born)', false],
    ['age(taxmin)', false],
    ['age(xmin, xmax)', false],
    ['age(born::date)', false],
    ['average(xmin)', false],
  ])('%s is the age of a transaction: %s', async (call, isXid) => {
    const [kind] = await classifier.kindsOf(`SELECT ${call} FROM d`)
    expect([kind?.server === 'primary', showsXidAge(call)]).toEqual([isXid, isXid])
  })
})
