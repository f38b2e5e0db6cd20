/** The application's tables. Each client changes only the rows of its own tenant. */

export const TENANTS = 20
export const ORDERS = 50
export const PRODUCTS = 200
/** Each document has 1 KiB. */
export const DOCUMENTS = 12_000

const tenantSchemas = Array.from(
  { length: TENANTS },
  (_, tenant) => `CREATE SCHEMA tenant_${tenant};
    CREATE TABLE tenant_${tenant}.profile AS SELECT 'tenant ${tenant}' AS name;`,
)

export const SCHEMA = `
  CREATE TABLE orders (tenant int, id int, total int, placed timestamptz, PRIMARY KEY (tenant, id));
  INSERT INTO orders SELECT tenant, id, tenant * id, timestamptz '2020-01-01' + id * interval '1d'
    FROM generate_series(0, ${TENANTS - 1}) tenant, generate_series(1, ${ORDERS}) id;
  CREATE TABLE payments (tenant int, amount int);
  CREATE TABLE products (id int PRIMARY KEY, name text);
  INSERT INTO products SELECT id, md5(id::text) FROM generate_series(1, ${PRODUCTS}) id;
  CREATE TABLE documents (id int PRIMARY KEY, body text);
  INSERT INTO documents SELECT id, repeat(md5(id::text), 32)
    FROM generate_series(1, ${DOCUMENTS}) id;
  CREATE TABLE people AS SELECT 1 AS id, 'Ada'::varchar(20) AS name;
  CREATE TABLE imports (n int);
  CREATE VIEW own_past_orders AS
    SELECT * FROM orders WHERE tenant = current_setting('request.tenant')::int AND placed < now();
  CREATE TABLE scratch (tenant int, n int);
  CREATE TABLE profile AS SELECT 'no tenant' AS name;
  ${tenantSchemas.join('\n')}
  ANALYZE`
