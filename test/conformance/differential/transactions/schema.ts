/** The databases of the third form. They differ only in their default isolation level. */

const REPEATABLE = "SET default_transaction_isolation = 'repeatable read'"

/** The statement that sets each database's default. */
export const DESKS = {
  desk: '',
  database_default: `ALTER DATABASE database_default ${REPEATABLE}`,
  role_default: `ALTER ROLE mesh IN DATABASE role_default ${REPEATABLE}`,
}

export type Desk = keyof typeof DESKS

export const DESK_SCHEMA = `
  CREATE TABLE items (n int);
  CREATE TABLE news (n int);
  CREATE TABLE orders (id serial, at timestamptz DEFAULT now());
  CREATE UNLOGGED TABLE scratch (n int);
  CREATE SCHEMA other;
  CREATE VIEW other.items AS SELECT -1 AS n;

  CREATE FUNCTION add_item(n int) RETURNS int LANGUAGE sql
    AS 'INSERT INTO public.items VALUES (n) RETURNING n';
  CREATE FUNCTION stable_add(n int) RETURNS int STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN add_item(n); END';
  CREATE FUNCTION stable_tenant() RETURNS text STABLE LANGUAGE plpgsql
    AS $$ BEGIN RETURN set_config('app.tenant', '3', true); END $$;

  CREATE VIEW clock AS SELECT CURRENT_TIMESTAMP AS at;
  CREATE FUNCTION sql_clock() RETURNS timestamptz STABLE LANGUAGE sql AS 'SELECT now()';
  CREATE FUNCTION atomic_clock() RETURNS timestamptz STABLE RETURN transaction_timestamp();
  CREATE FUNCTION plpgsql_clock() RETURNS timestamptz STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN (SELECT at FROM clock); END';
  CREATE FUNCTION given_time(at timestamptz DEFAULT now()) RETURNS timestamptz STABLE LANGUAGE sql
    AS 'SELECT at';
  CREATE VIEW far_clock AS SELECT plpgsql_clock() AS at;

  DO $$ BEGIN CREATE ROLE tenant; EXCEPTION WHEN duplicate_object THEN NULL; END $$;
  CREATE TABLE notes AS SELECT n::text AS tenant FROM generate_series(1, 3) n;
  ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
  CREATE POLICY own ON notes USING (tenant = current_setting('app.tenant', true));
  -- The visible rows are the bits of now()'s microseconds, so a reader can tell the policy's time.
  CREATE TABLE clock_bits AS SELECT 1 << n AS bit FROM generate_series(0, 25) n;
  ALTER TABLE clock_bits ENABLE ROW LEVEL SECURITY;
  CREATE POLICY timed ON clock_bits USING (extract(microseconds FROM now())::int & bit > 0);
  GRANT ALL ON ALL TABLES IN SCHEMA public TO tenant;
  GRANT ALL ON orders_id_seq TO tenant;
`

const TABLES = ['items', 'news', 'orders', 'scratch']

export const RESET_DESK = `${TABLES.map((table) => `DELETE FROM ${table};`).join(' ')}
  SELECT setval('orders_id_seq', 1, false);
  INSERT INTO items VALUES (1), (2), (3)`

export const READ_DESK = `SELECT ARRAY(SELECT n FROM items ORDER BY n) items,
  ARRAY(SELECT id FROM orders ORDER BY id) orders`
