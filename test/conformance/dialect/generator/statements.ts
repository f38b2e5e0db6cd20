/** Generates queries, changes and migrations. Each has one right result, whatever the plan. */
import type { Chance } from '../../differential/chance.ts'
import { CREATE_ENUM, quoted, TYPES } from '../edge-values.ts'
import { BOUND } from '../session.ts'
import { COLUMN_NAMES, COLUMNS, Expressions, SORTABLE } from './expressions.ts'

const ROWS = 8
const ID = '«1¦2¦3¦4¦5¦6¦7¦8¦9¦10»'
const KEY = '«1¦2¦7¦0¦NULL»'
const DIRECTION = '«¦ DESC»«¦ NULLS FIRST¦ NULLS LAST»'

const SCALARS = `SELECT id, <x> FROM t; SELECT id, <x> FROM t WHERE id = ${ID};
  SELECT id FROM t WHERE <ok>; SELECT id FROM t WHERE <X> «=¦<¦>=» <v>`

/** In these forms, `<x>` is a type that can be sorted. */
const QUERIES = `SELECT id, <x> AS v FROM t ORDER BY 2${DIRECTION}, id «¦LIMIT 3¦OFFSET 2¦LIMIT 2 FOR UPDATE»;
  SELECT DISTINCT <x> AS v FROM t; SELECT DISTINCT ON (<X>) <X>, id FROM t ORDER BY <X>, id DESC;
  SELECT <x> AS v, count(*), «sum¦min¦max¦count»(«<i>¦<b>¦<n>») FROM t GROUP BY «1¦v»«¦ HAVING count(*) > 1»;
  SELECT «min¦max¦count¦count»(<x>), round(avg(«<i>¦<n>»), 2), bool_«and¦or»(<ok>) FROM t WHERE <ok>;
  SELECT «array_agg¦jsonb_agg»(<x> ORDER BY id) FILTER (WHERE <ok>), string_agg(<s>, ',' ORDER BY id) FROM t;
  SELECT <X>, ok, count(DISTINCT <i>) FROM t GROUP BY «ROLLUP¦CUBE» (<X>, ok);
  SELECT id, «rank()¦dense_rank()¦sum(<i>)¦count(<s>)» OVER (ORDER BY <x>${DIRECTION}) FROM t;
  SELECT id, «lag¦lead¦first_value¦last_value»(<x>) OVER («PARTITION BY <ok> ¦»ORDER BY id) FROM t;
  SELECT id, sum(<n>) OVER (ORDER BY id «ROWS¦RANGE¦GROUPS» BETWEEN 1 PRECEDING AND 2 FOLLOWING) FROM t;
  SELECT <x> AS v FROM t «UNION¦INTERSECT¦EXCEPT»«¦ ALL» SELECT <x> FROM t WHERE <ok>;
  SELECT «<i>¦<n>» AS v FROM t UNION ALL SELECT «<b>¦<n>¦<f>» FROM t;
  SELECT t.id, u.id, <x> FROM t «¦LEFT ¦RIGHT ¦FULL »JOIN u ON u.t_id = t.id«¦ AND <ok>»;
  SELECT t.id, l.v FROM t, LATERAL (SELECT <x> AS v FROM u WHERE u.k <= t.i) l;
  WITH w AS (SELECT id, <x> AS v, <n> AS c FROM t) SELECT id, v, c «*¦+» 3 FROM w WHERE v IS NOT NULL;
  SELECT v / 2 FROM (SELECT «<i>¦<b>¦sum(<i>)¦count(<x>)» AS v FROM t) q;
  SELECT id, e FROM t, unnest(<a>) e; SELECT * FROM «seen¦copied»`

const CHANGES = `UPDATE t SET <X> = «<x>¦<v>» WHERE «<ok>¦id = ${ID}»«¦ RETURNING id, <x>»;
  UPDATE t SET «i¦b¦n¦f» = «<i>¦<b>¦<n>¦<f>» WHERE id = ${ID}; UPDATE t SET s = <x> WHERE id = ${ID};
  UPDATE t SET «d¦ts¦tz» = «<d>¦<ts>¦<tz>» WHERE id = ${ID}; UPDATE t SET (i, s) = (<i>, <s>);
  DELETE FROM t WHERE id = ${ID} AND <ok>«¦ RETURNING *»; DELETE FROM u USING t WHERE t.id = t_id AND <ok>;
  INSERT INTO t (id, <X>) VALUES (${ID}, <v>) ON CONFLICT (id) DO «NOTHING¦UPDATE SET <X> = excluded.<X>¦UPDATE SET <X> = <x> WHERE <ok>»;
  INSERT INTO t (id, <X>) SELECT id + 10, <x> FROM t WHERE id < 4 ON CONFLICT DO NOTHING RETURNING id, <X>;
  INSERT INTO u (id, t_id, k) VALUES (${ID} + 10, ${ID}, ${KEY}), (${ID} + 20, ${ID}, ${KEY})«¦ ON CONFLICT (k) DO NOTHING¦ ON CONFLICT (k) DO UPDATE SET t_id = excluded.t_id»;
  UPDATE u SET note = <s> FROM t WHERE t.id = u.t_id AND <ok>;
  WITH gone AS (DELETE FROM u WHERE id = ${ID} RETURNING id) SELECT (SELECT count(*) FROM gone), count(*) FROM u`

const MIGRATIONS = `ALTER TABLE t ADD COLUMN «x¦y» <T>«¦ DEFAULT <v>¦ NOT NULL DEFAULT <v>»;
  ALTER TABLE t DROP COLUMN «x¦y»; ALTER TABLE t RENAME «x TO y¦y TO x»;
  ALTER TABLE t ALTER «x¦y» TYPE «text¦bigint¦numeric(12,2)¦float8¦timestamptz¦<T> USING <x>»;
  ALTER TABLE t ALTER <X> «SET DEFAULT <v>¦DROP DEFAULT¦DROP NOT NULL»;
  ALTER TABLE t ADD CONSTRAINT rule CHECK (id > 0 OR <ok>); ALTER TABLE t DROP CONSTRAINT rule;
  CREATE «UNIQUE ¦»INDEX by_value ON t (id, <X>); DROP INDEX by_value;
  CREATE VIEW seen AS SELECT «*¦id, <x> AS v» FROM t«¦ WHERE <ok>»; DROP VIEW seen;
  CREATE TABLE copied AS SELECT id, <x> AS v FROM t; DROP TABLE copied;
  ALTER TYPE mood ADD VALUE 'other' «BEFORE¦AFTER» 'medium'`

export class Statements {
  readonly #chance: Chance
  readonly #expressions: Expressions

  constructor(chance: Chance) {
    this.#chance = chance
    this.#expressions = new Expressions(chance)
  }

  /** Returns the statements that make and fill the tables. */
  setUp(): string[] {
    const columns = COLUMN_NAMES.map((name) => `${name} ${TYPES[COLUMNS[name]].type}`)
    const rows = Array.from({ length: ROWS }, (_, at) =>
      [at + 1, ...COLUMN_NAMES.map((name) => quoted(this.#expressions.value(name)))].join(', '),
    )
    return [
      `SET TIME ZONE '${this.#chance.pick(['UTC', 'America/New_York', 'Asia/Kolkata'])}'`,
      CREATE_ENUM,
      `CREATE TABLE t (id integer PRIMARY KEY, ${columns.join(', ')})`,
      'CREATE TABLE u (id integer PRIMARY KEY, t_id integer REFERENCES t ON DELETE CASCADE, k integer UNIQUE, note text)',
      `INSERT INTO t VALUES (${rows.join('), (')})`,
      "INSERT INTO u VALUES (1, 1, 7, 'a'), (2, 1, 2, NULL), (3, 4, NULL, ''), (4, NULL, -3, 'b')",
    ]
  }

  cleanUp(): string[] {
    const tables = ['copied', 'u', 't'].map((name) => `DROP TABLE IF EXISTS ${name}`)
    return ['DROP VIEW IF EXISTS seen', ...tables, 'DROP TYPE mood']
  }

  /** Returns a COPY into or out of some columns, with its data. */
  nextCopy(): string {
    const chance = this.#chance
    const [one, two] = chance.pick(['i b', 'b s', 's i', 'b i']).split(' ')
    return chance.oneIn(2)
      ? `COPY t (id, ${one}, ${two}) FROM STDIN (FORMAT csv)\n${chance.between(30, 999)},7,8\n`
      : `COPY t (${one}, ${two}) TO STDOUT (FORMAT csv, HEADER, FORCE_QUOTE (${two}))\n`
  }

  next(): string {
    const chance = this.#chance
    const forms = chance.pick([SCALARS, SCALARS, SCALARS, QUERIES, QUERIES, CHANGES, MIGRATIONS])
    const column = chance.pick(forms === QUERIES ? SORTABLE : COLUMN_NAMES)
    const start = forms !== MIGRATIONS && chance.oneIn(4) ? BOUND : ''
    return (
      start + this.#expressions.fill(forms, chance.between(1, forms === SCALARS ? 3 : 2), column)
    )
  }
}
