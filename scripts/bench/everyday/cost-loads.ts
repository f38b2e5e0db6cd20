/** Statements as applications send them, for the comparison of CPU time with PgBouncer. */

export interface Load {
  readonly name: string
  readonly flags: string
  readonly script: readonly string[]
  /** The runs of the script with which each node warms up. */
  readonly warmUps: number
  /** Runs in the database with 100 schemas, and is compared with a direct connection. */
  readonly hasTriggers?: true
}

const COLUMNS = Array.from({ length: 24 }, (_, at) => `attribute_number_${at}`)

export const TABLES = `
  CREATE TABLE shop_item (id int PRIMARY KEY, amount int, note text, updated_at timestamptz);
  INSERT INTO shop_item SELECT i, 0, repeat('x', 80) FROM generate_series(1, 20000) i;
  CREATE TABLE shop_order AS SELECT id, ${COLUMNS.map((name) => `'value' AS ${name}`).join()}
    FROM shop_item;
  ALTER TABLE shop_order ADD PRIMARY KEY (id);
  ANALYZE`

export const TRIGGERS = Array.from({ length: 100 }, (_, at) => (at === 0 ? 'public' : `t${at}`))
  .map(
    (schema) => `CREATE SCHEMA IF NOT EXISTS ${schema};
      CREATE TABLE IF NOT EXISTS ${schema}.shop_item (LIKE public.shop_item);
      CREATE FUNCTION ${schema}.touch() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN new.updated_at = now(); RETURN new; END';
      CREATE TRIGGER touch BEFORE UPDATE ON ${schema}.shop_item
        FOR EACH ROW EXECUTE FUNCTION ${schema}.touch()`,
  )
  .join(';')

const READ = 'SELECT amount FROM shop_item WHERE id = :id;'
const LIST = 'SELECT * FROM shop_item WHERE id >= :id ORDER BY id LIMIT 20;'
const WRITE = 'UPDATE shop_item SET amount = amount + 1 WHERE id = :id;'
const ORM = `SELECT ${COLUMNS.map((name) => `"shop_order"."${name}" AS "shop_order_${name}"`).join()}
  FROM "shop_order" WHERE "shop_order"."id" = :id AND "shop_order"."attribute_number_1" <>`

const five = (line: string): string[] => Array.from({ length: 5 }, () => line)
const pause = (range: string): string => `\\set ms random(${range}) / :haste\n\\sleep :ms ms`

function load(name: string, flags: string, ...lines: string[]): Load {
  const warmUps = 30_000 / Math.max(1, lines.join().split(';').length - 1)
  return { name, flags, warmUps, script: ['\\set id random(1, 20000)', ...lines] }
}

export const LOADS: readonly Load[] = [
  load('point reads', '-M extended -c 16', READ),
  load('one client', '-M extended -c 1', READ),
  load('literals', '-M simple -c 16', READ),
  load('5 % writes', '-M extended -c 16', '\\if :id <= 1000', WRITE, '\\else', READ, '\\endif'),
  load('ORM, parameters', '-M extended -c 16', `${ORM} 'gone' LIMIT 21 /*action='show'*/;`),
  load('ORM, literals', '-M simple -c 16', `${ORM} 'user-:id' LIMIT 21 /*trace='00-:id'*/;`),
  load('400 busy clients', '-M extended -c 400', READ),
  load('400 that pause', '-M extended -c 400', pause('200, 1400'), READ),
  load(
    '400 with pages',
    '-M extended -c 400',
    pause('1000, 3000'),
    ...five(`\\sleep 5 ms\n${READ}`),
  ),
  { ...load('triggers', '-M extended -c 8', WRITE, ...five(LIST)), hasTriggers: true },
  // This comes last, because its buffers stay in the node's memory.
  {
    ...load('results of 1 MB', '-M extended -c 4', 'SELECT * FROM shop_item LIMIT 10000;'),
    warmUps: 100,
  },
]
