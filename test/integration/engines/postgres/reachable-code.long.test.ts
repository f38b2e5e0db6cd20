/** A statement is a read only if all the code that it can reach on a real server only reads. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { StatementClassifier } from '../../../../src/engines/postgres/statements/classifier.ts'
import { collect } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const plpgsql = (name: string, body: string, volatility = ''): string =>
  `CREATE FUNCTION ${name}() RETURNS int ${volatility} LANGUAGE plpgsql
     AS $body$ DECLARE n int; share int; comment text; BEGIN ${body}; RETURN 1; END $body$;
   CREATE VIEW over_${name} AS SELECT ${name}();`
const trigger = (table: string, body: string): string =>
  `CREATE TABLE ${table} (id int);
   CREATE FUNCTION on_${table}() RETURNS trigger LANGUAGE plpgsql
     AS $$ BEGIN ${body}; RETURN new; END $$;
   CREATE TRIGGER t BEFORE INSERT OR DELETE ON ${table} FOR EACH ROW EXECUTE FUNCTION on_${table}();`
const pivot = (name: string, sql: string): string =>
  `CREATE VIEW ${name} AS SELECT * FROM crosstab(${sql}) AS t (a int, b int);`
const EXTENSIONS = 'dblink citext hstore ltree pgcrypto tablefunc earthdistance "uuid-ossp"'
const LONG_NAME = 'n'.repeat(70)
const REMOTE = "dblink_exec('other', 'SELECT 1')"

const SCHEMA = `
${EXTENSIONS.replace(/\S+/g, 'CREATE EXTENSION $& CASCADE;')}
CREATE TABLE log (id int);
CREATE TABLE items (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY, note int,
  name citext, key uuid DEFAULT uuid_generate_v4());
CREATE SEQUENCE numbers;
CREATE FUNCTION note(int) RETURNS int LANGUAGE sql AS 'INSERT INTO log VALUES ($1) RETURNING id';
${plpgsql('counts', "-- We update note(1).\nSELECT count(*) INTO share FROM log; RAISE INFO 'drop it'")}
${plpgsql('constant', "EXECUTE 'SELECT $1 + 1' INTO n USING 1")}
${plpgsql('declared', "EXECUTE 'SELECT ' || n", 'STABLE')}
${plpgsql('catches', 'INSERT INTO log VALUES (1); RETURN 1; EXCEPTION WHEN OTHERS THEN NULL')}
${plpgsql('shares', 'PERFORM FROM items FOR KEY SHARE')}
${plpgsql('computes', "EXECUTE 'SELECT ' || n")}
${plpgsql('deletes', "EXECUTE 'DELETE FROM log'")}
${plpgsql('calls', 'PERFORM note(1)', 'STABLE')}
CREATE FUNCTION atomic() RETURNS bigint BEGIN ATOMIC SELECT count(*) FROM log; END;
CREATE VIEW harmless AS SELECT atomic(), random(), gen_random_uuid(), uuid_generate_v4();
CREATE VIEW remote AS SELECT ${REMOTE};
CREATE VIEW numbered AS SELECT nextval('numbers');
CREATE VIEW locked AS SELECT * FROM items FOR UPDATE;
CREATE MATERIALIZED VIEW cached AS SELECT ${REMOTE} WITH NO DATA;
CREATE TABLE guarded (id int); CREATE POLICY p ON guarded USING (counts() = 1);
CREATE TABLE audited (id int); CREATE POLICY p ON audited USING (note(id) = 1);
CREATE TABLE quota (id int); CREATE POLICY p ON quota USING (true) WITH CHECK (${REMOTE} = '');
CREATE POLICY q ON quota FOR DELETE USING (note(id) = 1);
CREATE TABLE unguarded (id int); CREATE POLICY p ON unguarded USING (note(id) = 1);
${'guarded audited quota'.replace(/\S+/g, 'ALTER TABLE $& ENABLE ROW LEVEL SECURITY;')}
CREATE FUNCTION ln(text) RETURNS int LANGUAGE sql AS 'SELECT note(1)';
CREATE VIEW logarithm AS SELECT ln(10.0);
CREATE FUNCTION add_noted(int, int) RETURNS int LANGUAGE sql AS 'SELECT note($1)';
CREATE OPERATOR ### (LEFTARG = int, RIGHTARG = int, FUNCTION = add_noted);
CREATE AGGREGATE noted_sum(int) (SFUNC = add_noted, STYPE = int);
${plpgsql('operates', 'n := 1 ### 2', 'STABLE')}
CREATE FUNCTION touch(items) RETURNS int LANGUAGE sql AS 'SELECT note(1)';
CREATE FUNCTION random(text) RETURNS int LANGUAGE sql AS 'SELECT 4';
CREATE FUNCTION dblink_exec(int) RETURNS int LANGUAGE sql AS 'SELECT 1';
${trigger('logged', "PERFORM note(1), pg_notify('a', 'b')")}
${trigger('mailed', `PERFORM ${REMOTE}`)}
${trigger('counted', "new.id := nextval('numbers')")}
${trigger('passed_on', 'INSERT INTO mailed VALUES (1)')}
CREATE TABLE parents (id int PRIMARY KEY);
ALTER TABLE mailed ADD FOREIGN KEY (id) REFERENCES parents ON DELETE CASCADE;
CREATE TABLE ruled (id int); CREATE RULE r AS ON INSERT TO ruled DO INSERT INTO mailed VALUES (1);
CREATE TABLE defaulted (said text DEFAULT ${REMOTE});
CREATE VIEW mail AS TABLE mailed;
CREATE PROCEDURE plain() LANGUAGE plpgsql AS 'BEGIN DELETE FROM log; END';
CREATE PROCEDURE commits() LANGUAGE plpgsql AS 'BEGIN DELETE FROM log; COMMIT; END';
CREATE DOMAIN noted AS int CHECK (note(VALUE) > 0);
CREATE FUNCTION takes(noted) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
CREATE VIEW "sales v1.2" AS SELECT note(1);
CREATE FUNCTION "audit.log"() RETURNS int LANGUAGE sql AS 'SELECT note(1)';
CREATE FUNCTION ${LONG_NAME}() RETURNS int LANGUAGE sql AS 'SELECT note(1)';
${plpgsql('cuts', `PERFORM ${LONG_NAME}()`)}
CREATE TABLE days (id int) PARTITION BY LIST (id);
CREATE UNLOGGED TABLE today PARTITION OF days DEFAULT;
CREATE DOMAIN derived AS noted; CREATE TYPE pair AS (a int, b derived);
CREATE TABLE notes (n derived);
CREATE FUNCTION takes_pairs(pair[]) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION declares() RETURNS int STABLE LANGUAGE plpgsql
  AS 'DECLARE n notes.n%TYPE := 1; BEGIN RETURN n; END';
CREATE VIEW paired AS SELECT text '(1,1)'::pair IS NULL AS b;
${pivot('pivot', "'SELECT 1, 1, id AS größe FROM log', 'SELECT 1'")}
${pivot('noted_pivot', "'SELECT 1, 1, 1', 'SELECT note(1)'")}
${pivot('computed_pivot', "'SELECT 1, 1, 1', 'SELECT no' || 'te(1)'")}
CREATE VIEW coerced AS SELECT 1::noted`

const READS = [
  'TABLE over_counts',
  'TABLE over_constant',
  'TABLE over_declared',
  'TABLE harmless',
  'TABLE guarded',
  'TABLE quota',
  'TABLE unguarded',
  'TABLE logarithm',
  'TABLE cached',
  'TABLE mailed',
  'TABLE notes',
  'TABLE pivot',
  'SELECT gen_random_uuid()',
  "SELECT i.note, i.id + 1, '###' FROM items i WHERE name LIKE 'a%' ORDER BY name",
  "SELECT * FROM crosstab('SELECT 1, 1, id FROM log') AS t (a int, b int)",
]
/** Each write comes with whether it may be repeated after a rollback. */
const WRITES = [
  ['TABLE over_catches', true],
  ['TABLE over_shares', true],
  ['TABLE over_deletes', true],
  ['TABLE over_calls', true],
  ['TABLE over_computes', false],
  ['SELECT operates()', true],
  ['TABLE remote', false],
  ['TABLE numbered', false],
  ['TABLE locked', true],
  ['TABLE audited', true],
  ['TABLE coerced', true],
  ['TABLE public."sales v1.2"', true],
  ['SELECT "audit.log"()', true],
  ['TABLE over_cuts', true],
  ['SELECT id ### 1 FROM items', true],
  ['SELECT noted_sum(id) FROM items', true],
  ['SELECT i.touch FROM items i', true],
  ['SELECT (id).note FROM items', true],
  ['SELECT id::noted FROM items', true],
  ['SELECT takes(1)', true],
  ["SELECT takes_pairs('{}')", true],
  ["SELECT derived '1'", true],
  ['SELECT declares()', true],
  [`SELECT json_populate_record(notes, '{"n": 1}') FROM notes`, true],
  ['TABLE paired', true],
  ['TABLE noted_pivot', true],
  ['TABLE computed_pivot', false],
  ['SELECT * FROM crosstab($1) AS t (a int, b int)', false],
  ["SELECT * FROM crosstab('SELECT 1, 1, note(1)') AS t (a int, b int)", true],
  ['INSERT INTO items (note) VALUES (1) ON CONFLICT DO NOTHING', true],
  ['INSERT INTO logged VALUES (1)', true],
  ["INSERT INTO log VALUES (nextval('numbers'))", false],
  ['INSERT INTO mailed VALUES (1)', false],
  ['INSERT INTO mail VALUES (1)', false],
  ['INSERT INTO quota VALUES (1)', false],
  ['INSERT INTO counted VALUES (1)', false],
  ['INSERT INTO passed_on VALUES (1)', false],
  ['INSERT INTO ruled VALUES (1)', false],
  ['INSERT INTO defaulted DEFAULT VALUES', false],
  ['DELETE FROM parents', false],
  ['CALL plain()', true],
  ['CALL commits()', false],
  ['DO $$BEGIN DELETE FROM log; COMMIT; END$$', false],
  ['CREATE INDEX CONCURRENTLY ON log (id)', false],
] as const

describe.skipIf(postgresBin === null)('the code that a statement can reach', () => {
  let server: TestServer
  let client: pg.Client
  const classifier = new StatementClassifier(async (text) => {
    const results = [await client.query<[string]>({ text, rowMode: 'array' })].flat()
    return results.at(-1)?.rows[0]?.[0] ?? null
  })
  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(SCHEMA)
    client = new pg.Client({ connectionString: server.url() })
    await client.connect()
  })
  afterAll(async () => {
    classifier.close()
    await client.end()
    await server.remove()
  })

  it.each(['today', 'days'])('only the primary has the unlogged rows of %s', async (table) => {
    expect(await classifier.inspect(`TABLE ${table}`)).toMatchObject({ asksPrimary: true })
  })

  it('follows a table that is renamed', async () => {
    await server.sql(trigger('old_name', `PERFORM ${REMOTE}`))
    expect(await judge('DELETE FROM old_name')).toMatchObject({ mayRepeat: false })
    await server.sql('ALTER TABLE old_name RENAME TO new_name')
    expect(await judge('DELETE FROM new_name')).toMatchObject({ mayRepeat: false })
  })

  async function judge(sql: string) {
    const { access, mayRepeat } = await classifier.inspect(sql)
    const [kind] = await classifier.kindsOf(sql)
    return { access, mayRepeat, effect: kind?.effect, server: kind?.server }
  }
  const read = { access: 'read', mayRepeat: true, effect: 'read', server: 'any' }
  const write = { access: 'write', effect: 'write', server: 'primary' }

  it.each(READS)('lets %s run anywhere', async (sql) => {
    expect(await judge(sql)).toEqual(read)
  })

  it.each(WRITES)('makes %s a write; it may be repeated: %s', async (sql, mayRepeat) => {
    expect(await judge(sql)).toEqual({ ...write, mayRepeat })
    await expect(classifier.checkHarmless(sql)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  })

  it('does not repeat a write that only the server can parse', async () => {
    expect(await classifier.inspect('INSERT INTO mailed LATER SYNTAX')).toMatchObject({
      mayRepeat: false,
    })
  })

  it('finds an operator in a statement that is too long to lex', async () => {
    const list = Array.from({ length: 30_000 }, (_, at) => at).join()
    await server.sql('DROP DOMAIN noted CASCADE')
    expect(await judge(`SELECT id FROM bulk WHERE id IN (${list})`)).toEqual(read)
    expect(await judge(`SELECT id ### 1 FROM bulk WHERE id IN (${list})`)).toMatchObject(write)
  })

  it('includes a cast: an explicit one only where a statement casts', async () => {
    await server.sql(`DROP DOMAIN IF EXISTS noted CASCADE; CREATE TYPE mood AS ENUM ('calm');
      CREATE FUNCTION score(mood) RETURNS int LANGUAGE sql AS 'SELECT note(1)'`)
    expect(await judge('SELECT CAST(m AS int) FROM first')).toEqual(read)
    await server.sql('CREATE CAST (mood AS int) WITH FUNCTION score')
    expect(await judge('SELECT CAST(m AS int) FROM second')).toMatchObject(write)
    expect(await judge('SELECT m + 1 FROM second')).toEqual(read)
    await server.sql(`DROP CAST (mood AS int);
      CREATE CAST (mood AS int) WITH FUNCTION score AS IMPLICIT`)
    expect(await judge('SELECT m + 1 FROM third')).toMatchObject(write)
    await server.sql('DROP CAST (mood AS int)')
  })

  it('does not repeat a write that may take a default from a domain that writes', async () => {
    expect(await judge('INSERT INTO fourth DEFAULT VALUES')).toMatchObject({ mayRepeat: true })
    await server.sql(`CREATE DOMAIN sent AS text DEFAULT ${REMOTE}`)
    expect(await judge('INSERT INTO fifth DEFAULT VALUES')).toMatchObject({ mayRepeat: false })
    expect(await judge('SELECT a::sent FROM fifth')).toEqual(read)
    await server.sql('DROP DOMAIN sent')
  })

  it('does not overrule a caller that has placed the statement as a write', async () => {
    await server.sql(`CREATE FUNCTION sly() RETURNS int STABLE LANGUAGE plpgsql
      AS $$ BEGIN EXECUTE 'SELECT no' || 'te(7)'; RETURN 1; END $$`)
    const engine = await openPostgres({ database: 'd', url: server.url(), log: silentLog })
    try {
      const request = { sql: 'SELECT sly()', parameters: [], signal: new AbortController().signal }
      expect(await engine.classify(request.sql, request.signal)).toBe('read')
      await collect(await engine.execute({ ...request, isWrite: true }))
      expect(await server.sql('SELECT id FROM log')).toBe('7')
    } finally {
      await engine.close()
    }
  })
})
