/** Generates each kind of statement that changes something, for several paths and spellings. */

/** The schemas of the set-up. The last has the name of the sessions' user. */
export const SCHEMAS = ['public', 'scratch', '"Sales"', 'mesh']

/** Each stem names a table, view, index, sequence and type in these schemas. */
const STEMS: ReadonlyArray<readonly [stem: string, schemas: readonly string[]]> = [
  ['both', SCHEMAS],
  ['pub', ['public']],
  ['far', ['scratch']],
  ['Mixed', ['public']],
]

export const SET_UP: readonly string[] = [
  ...SCHEMAS.slice(1).map((schema) => `CREATE SCHEMA ${schema}`),
  'CREATE TABLE public.log (id int)',
  ...STEMS.flatMap(([stem, schemas]) =>
    schemas.flatMap((schema) => {
      const [start, id] = [`${schema}."${stem}`, SCHEMAS.indexOf(schema) + 1]
      return [
        `CREATE TABLE ${start}_t" (id int PRIMARY KEY, n int CONSTRAINT small CHECK (n < 99), "createdAt" int)`,
        `INSERT INTO ${start}_t" VALUES (${id}, 1, 1)`,
        `CREATE INDEX "${stem}_i" ON ${start}_t" (id, n)`,
        `CREATE VIEW ${start}_v" AS SELECT ${id} AS id`,
        `CREATE SEQUENCE ${start}_s"`,
        `CREATE TYPE ${start}_e" AS ENUM ('a', 'of ${id}')`,
      ]
    }),
  ),
]

/** `%t` is a table, `%v` a view, `%i` an index, `%s` a sequence and `%e` an enum. */
const OF_OBJECTS = `
CREATE TABLE %t (a int)
CREATE TABLE IF NOT EXISTS %t (a int)
CREATE TABLE %t (id int PRIMARY KEY, up int REFERENCES %t ON UPDATE CASCADE)
CREATE TABLE %t AS SELECT 9 AS a
CREATE TABLE IF NOT EXISTS %t AS SELECT * FROM %t
CREATE TABLE made AS SELECT * FROM %v
SELECT 9 AS a INTO %t
ALTER TABLE public.log ADD FOREIGN KEY (id) REFERENCES %t; INSERT INTO public.log VALUES (1)
ALTER TABLE %t ADD a int
ALTER TABLE IF EXISTS ONLY %t DROP "createdAt"
ALTER TABLE %t DROP CONSTRAINT small; UPDATE public.both_t SET n = 100
ALTER TABLE %t RENAME TO moved
ALTER TABLE IF EXISTS %t RENAME "createdAt" TO a
ALTER VIEW %t RENAME TO moved
DROP TABLE %t
DROP TABLE IF EXISTS public.log, %t CASCADE
TRUNCATE %t
COMMENT ON TABLE %t IS 'noted'
COMMENT ON COLUMN %t.n IS 'noted'
INSERT INTO %t (id) VALUES (9) RETURNING id
INSERT INTO %t AS t (id) VALUES (2) ON CONFLICT (id) DO UPDATE SET n = t.n + 1
INSERT INTO %t (id) VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET n = %t.n + 1 RETURNING n
INSERT INTO public.log SELECT id FROM %t
WITH both_t AS (SELECT id + 10 AS id FROM %t) INSERT INTO public.log SELECT id FROM both_t
WITH far_t AS (SELECT 1) DELETE FROM %t
UPDATE %t SET n = n + 1 WHERE id > 0 RETURNING *
UPDATE public.pub_t u SET n = o.id + 5 FROM %t o
DELETE FROM %t WHERE id IN (SELECT id FROM %t)
MERGE INTO %t USING (SELECT 2 AS k) s ON id = k WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT (id) VALUES (k)
EXPLAIN ANALYZE DELETE FROM %t
CREATE OR REPLACE VIEW %v AS SELECT 9 AS id
CREATE VIEW scratch.made AS SELECT * FROM %t
ALTER VIEW %v RENAME TO Moved
DROP VIEW IF EXISTS %v
COMMENT ON VIEW %v IS 'noted'
CREATE INDEX made ON %t (n)
ALTER INDEX %i RENAME TO moved
DROP INDEX IF EXISTS %i
CREATE SEQUENCE IF NOT EXISTS %s
ALTER SEQUENCE %s RESTART 50
CREATE SEQUENCE public.made OWNED BY %t.n; DROP TABLE public.both_t
DROP SEQUENCE IF EXISTS %s
SELECT nextval('%s'::regclass)
/* bound */ SELECT setval('%s', 50)
CREATE TABLE scratch.made (a bigint DEFAULT nextval('%s')); INSERT INTO scratch.made DEFAULT VALUES
CREATE TYPE %e AS ENUM ('new')
CREATE TABLE scratch.made (a %e DEFAULT 'of 1'::%e); INSERT INTO scratch.made DEFAULT VALUES
CREATE TABLE public.made AS SELECT 'of 2'::%e::text AS a
ALTER TYPE %e ADD VALUE 'new'
ALTER TYPE %e RENAME TO Moved
DROP TYPE IF EXISTS %e`

const DEFAULT_PATH = '"$user", public'

/** Search paths, each with the spellings that are tried under it. `#` stands for the suffix. */
const SPELLINGS: ReadonlyArray<readonly [path: string, names: string]> = [
  ['public', 'BOTH# "Both#" Mixed# far# sales.both# "Scratch".both# shop.pub# other.public.pub#'],
  [DEFAULT_PATH, 'both#'],
  ['Sales, scratch', 'both# pub# public.both#'],
  ['missing, Scratch, public', '"Mixed#"'],
  ['public, scratch', 'far#'],
  ["'Sales', public", 'both#'],
  ["''", 'pub#'],
]

const OF_COLUMNS = `
ALTER TABLE pub_t DROP COLUMN %
ALTER TABLE pub_t DROP COLUMN IF EXISTS %
ALTER TABLE pub_t ADD COLUMN IF NOT EXISTS % int
ALTER TABLE pub_t RENAME % TO a
ALTER TABLE pub_t ALTER % TYPE bigint USING 7
ALTER TABLE pub_t ALTER id TYPE bigint USING % + 7
CREATE INDEX made ON pub_t (%)
COMMENT ON COLUMN pub_t.% IS 'noted'
INSERT INTO pub_t (id, %) VALUES (9, 9)
UPDATE pub_t SET % = 9
DELETE FROM pub_t WHERE % = 1`

const OF_SCHEMAS = `
CREATE SCHEMA %
CREATE SCHEMA IF NOT EXISTS %
DROP SCHEMA % CASCADE
DROP SCHEMA IF EXISTS % CASCADE`

export interface Case {
  readonly path: string
  readonly sql: string
}

function fill(templates: string, path: string, names: string): Case[] {
  const lines = templates.trim().split('\n')
  return names.split(' ').flatMap((name) =>
    lines.map((line) => ({
      path,
      sql: line.replaceAll(/%(\w?)/g, (_, kind: string) => name.replace('#', `_${kind}`)),
    })),
  )
}

export const CASES: readonly Case[] = [
  ...SPELLINGS.flatMap(([path, names]) => fill(OF_OBJECTS, path, names)),
  ...fill(OF_COLUMNS, DEFAULT_PATH, 'createdAt "createdAt" "CreatedAt" "ID"'),
  ...fill(OF_SCHEMAS, 'public', 'Scratch "Scratch" Sales "Sales" Fresh'),
  ...fill('CREATE SCHEMA IF NOT EXISTS %', 'public', 'public'),
  ...fill('CREATE INDEX IF NOT EXISTS % ON pub_t (n)', 'public', 'PUB_I "Pub_i" mixed_i'),
]
