/**
 * What the writers send. Each has a schema of its own, so that the order of its writes is known.
 * Values of chance and of the clock occur only in the table `dice`.
 */
import { type Random, randomInteger } from '../../../src/base/core/random.ts'

export interface Write {
  /** Several statements are one transaction. `@` stands for the writer's schema. */
  readonly statements: readonly string[]
  readonly isRolledBack?: boolean
}

export const SETUP: readonly string[] = [
  'CREATE SCHEMA @',
  'CREATE SEQUENCE @.numbers',
  'CREATE TABLE @.accounts (id INTEGER PRIMARY KEY, amount BIGINT CHECK (amount > -1e15))',
  'INSERT INTO @.accounts SELECT -range, 0 FROM range(4)',
  'CREATE TABLE @.parents (id INTEGER PRIMARY KEY, made TIMESTAMP DEFAULT now())',
  'INSERT INTO @.parents (id) VALUES (1)',
  'CREATE TABLE @.bulk (n BIGINT)',
  'CREATE TABLE @.notes (id INTEGER, made TIMESTAMP DEFAULT now(), a INTEGER)',
  `CREATE TABLE @.dice (id INTEGER, made TIMESTAMP DEFAULT now(),
    number BIGINT DEFAULT nextval('@.numbers'), thrown DOUBLE DEFAULT random())`,
  'INSERT INTO @.dice (id) SELECT range FROM range(5)',
  'CREATE MACRO @.answer() AS 0',
  'CREATE VIEW @.shown AS SELECT 0 AS n',
]

/** Describes everything of a schema that two correct databases have in common. */
export const SHAPE = `SELECT concat_ws(chr(10),
  (SELECT string_agg(entry, chr(10) ORDER BY entry) FROM (
    SELECT concat_ws(' ', table_name, column_name, data_type, is_nullable, comment,
      column_default IS NULL) AS entry FROM duckdb_columns() WHERE schema_name = '@'
    UNION ALL SELECT concat_ws(' ', table_name, comment) FROM duckdb_tables() WHERE schema_name = '@'
    UNION ALL SELECT index_name FROM duckdb_indexes() WHERE schema_name = '@'
    UNION ALL SELECT sequence_name FROM duckdb_sequences() WHERE schema_name = '@'
    UNION ALL SELECT type_name FROM duckdb_types() WHERE schema_name = '@' AND NOT internal
    UNION ALL SELECT table_name || ' ' || constraint_type FROM duckdb_constraints()
      WHERE schema_name = '@')),
  (SELECT concat_ws(' ', 'accounts', count(*), sum(id), sum(id * amount)) FROM @.accounts),
  (SELECT concat_ws(' ', 'bulk', count(*), sum(n)) FROM @.bulk),
  (SELECT concat_ws(' ', 'notes', count(*), sum(id)) FROM @.notes),
  (SELECT concat_ws(' ', 'dice', count(DISTINCT number), sum(id)) FROM @.dice),
  (SELECT 'filled ' || CAST(filled AS TEXT) FROM (SELECT count(COLUMNS(*)) FROM @.dice) filled),
  (SELECT concat_ws(' ', 'view and macro', n, @.answer()) FROM @.shown)) AS text`

/** Hashes every value of the table `dice`. */
export const DICE = `SELECT md5(string_agg(CAST(dice AS TEXT), '' ORDER BY id)) AS text FROM @.dice`

type Writes = (n: number) => readonly string[]

const ROWS: readonly Writes[] = [
  (n) => [`INSERT INTO @.accounts VALUES (${n}, ${n})`],
  (n) => [`UPDATE @.accounts SET amount = amount + ${n} WHERE id % 3 = ${n % 3}`],
  (n) => [`DELETE FROM @.accounts WHERE id > 0 AND id % 7 = ${n % 7}`],
  (n) => [`INSERT INTO @.notes (id) VALUES (${n})`],
  (n) => [`INSERT INTO @.dice (id) VALUES (${n})`],
  (n) => [
    `UPDATE @.accounts SET amount = amount - ${n} WHERE id = -1`,
    `UPDATE @.accounts SET amount = amount + ${n} WHERE id = -2`,
    `INSERT INTO @.notes (id) VALUES (${n})`,
  ],
]

/** More rows than a row group has: DuckDB writes them to the file before the commit. */
const BULK: Writes = (n) => [
  'DELETE FROM @.bulk',
  `INSERT INTO @.bulk SELECT range * ${n} FROM range(130000)`,
]

const ADDED = ['TEXT', 'DOUBLE DEFAULT random()', 'UUID DEFAULT uuid()', 'TIMESTAMP DEFAULT now()']

/** Some fail, such as a rename of a column that has the other name. They must change nothing. */
const SCHEMA: readonly Writes[] = [
  (n) => [`ALTER TABLE @.dice ADD COLUMN c${n % 3} ${ADDED[n % ADDED.length]}`],
  (n) => [`ALTER TABLE @.dice ADD COLUMN IF NOT EXISTS c${n % 3} DOUBLE DEFAULT random()`],
  (n) => [`ALTER TABLE @.dice DROP COLUMN IF EXISTS c${n % 3}`],
  () => ['ALTER TABLE @.dice ALTER thrown TYPE DOUBLE USING random()'],
  (n) => [
    `INSERT INTO @.notes (id) VALUES (${n})`,
    'ALTER TABLE @.dice ALTER thrown TYPE FLOAT USING random()',
  ],
  (n) => [`ALTER TABLE @.notes RENAME ${n % 2 === 0 ? 'a TO b' : 'b TO a'}`],
  (n) => [`ALTER TABLE @.notes ALTER id ${n % 2 === 0 ? 'SET' : 'DROP'} NOT NULL`],
  (n) => [`COMMENT ON ${n % 2 === 0 ? 'TABLE @.notes' : 'COLUMN @.notes.id'} IS 'n${n}'`],
  (n) => [n % 2 === 0 ? 'CREATE INDEX amounts ON @.accounts (amount)' : 'DROP INDEX @.amounts'],
  (n) => [n % 2 === 0 ? 'CREATE SEQUENCE @.more' : 'DROP SEQUENCE @.more'],
  (n) => [n % 2 === 0 ? "CREATE TYPE @.mood AS ENUM ('up', 'down')" : 'DROP TYPE @.mood'],
  (n) => [`CREATE OR REPLACE VIEW @.shown AS SELECT ${n} AS n`],
  (n) => [`CREATE OR REPLACE MACRO @.answer() AS ${n}`],
  (n) =>
    n % 2 === 0
      ? [
          'CREATE TABLE @.children (parent INTEGER REFERENCES @.parents (id), name TEXT UNIQUE)',
          "INSERT INTO @.children VALUES (1, 'first')",
        ]
      : ['DROP TABLE @.children'],
  (n) => [`CREATE OR REPLACE TABLE @.made AS SELECT ${n} AS c${n}`],
  () => ['DROP TABLE IF EXISTS @.renamed', 'ALTER TABLE @.made RENAME TO renamed'],
  () => ['ALTER TABLE @.renamed ADD COLUMN id INTEGER DEFAULT 1'],
  () => ['ALTER TABLE @.renamed ADD PRIMARY KEY (id)'],
  () => ['CHECKPOINT'],
]

/** `serial` must differ from call to call. */
export function nextWrite(random: Random, serial: number): Write {
  const n = serial * 12 + randomInteger(random, 12)
  const pick = (writes: readonly Writes[]): readonly string[] =>
    writes[randomInteger(random, writes.length)]?.(n) ?? []
  const chance = random()
  if (chance < 0.35) return { statements: pick(SCHEMA) }
  if (chance < 0.38) return { statements: BULK(n) }
  return { statements: pick(ROWS), isRolledBack: chance > 0.95 }
}

/** Whether the engine may checkpoint for the write. */
export function checkpoints({ statements }: Write): boolean {
  return statements.some((sql) => /^(?:ALTER|CREATE|DROP|COMMENT|CHECKPOINT)/.test(sql))
}
