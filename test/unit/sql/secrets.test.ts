import { describe, expect, it } from 'vitest'
import { holdsSecret, maskSecrets, maskSecretsOfBoth } from '../../../src/sql/secrets.ts'

/** Each statement has a secret that starts with `hunt` and ends with `er2`. */
const SECRETS = [
  `ALTER ROLE ann PASSWORD 'hunter2'`,
  `create user ann with encrypted password/* new */'hunter2' valid until '2030-01-01'`,
  `ALTER ROLE ann PASSWORD E'hunt\\'er2'`,
  `ALTER ROLE ann PASSWORD U&'hunt\\0041er2'`,
  `ALTER ROLE ann PASSWORD $$hunt'er2$$`,
  `ALTER ROLE ann PASSWORD $x$hunt$$er2$x$`,
  `ALTER ROLE ann PASSWORD 'hunt'\n'er2'`,
  `ALTER ROLE ann PASSWORD 'hunt''er2'`,
  `ALTER ROLE ann PASSWORD 'hunt'er2'`,
  `ALTER ROLE ann PASSWORD 'hunt\\' er2'`,
  `ALTER ROLE ann PASSWORD "hunter2"`,
  `ALTER ROLE ann PASSWORD ‘hunt er2’`,
  `ALTR ROLE ann PASSWORD hunt-er2`,
  `CREATE ROLE o'brien PASSWORD 'hunter2'`,
  `CREATE USER ann IDENTIFIED BY 'hunter2'`,
  `SELECT 1; ALTER ROLE ann PASSWORD hunter2; SELECT 2`,
  `CREATE USER MAPPING FOR ann SERVER s OPTIONS (user 'ann', password 'hunter2')`,
  `ALTER USER MAPPING FOR ann SERVER s OPTIONS (SET "password" 'hunter2')`,
  `CREATE SUBSCRIPTION s CONNECTION 'host=a password=hunter2 user=b' PUBLICATION p`,
  `SELECT dblink_connect('host=a password = ''hunt er2'' user=b')`,
  `SELECT dblink_connect('password=hunt\\ er2')`,
  `SELECT dblink_connect($$host=a password='hunt er2'$$)`,
  `SELECT dblink_connect('host=a password=' || 'hunter2')`,
  `SELECT dblink_connect('postgres://ann:' || 'hunter2' || '@host/db')`,
  `ALTER SYSTEM SET primary_conninfo = 'sslpassword=hunter2'`,
  `ATTACH 'postgresql://ann:hunt@er2@host:5432/db' AS p (TYPE postgres)`,
  `ATTACH 'postgresql://host/db?user=ann&password=hunter2' AS p`,
  `ATTACH 'md:db?motherduck_token=hunter2'`,
  `ATTACH 'host=a passwd=hunter2' AS m (TYPE mysql)`,
  `ATTACH 'a.duckdb' (ENCRYPTION_KEY 'hunter2')`,
  `FROM 'https://host/a.csv?sv=1&sig=hunter2'`,
  `SELECT odbc('Uid=ann;Pwd={hunt er2};')`,
  `CREATE SECRET (TYPE s3, KEY_ID 'hunt', SECRET 'er2')`,
  `CREATE OR REPLACE PERSISTENT SECRET s (TYPE azure, ANYTHING 'hunter2')`,
  `CREATE SECRET s (TYPE s3, SECRET hunter2)`,
  `CREATE SECRET (TYPE http, EXTRA_HTTP_HEADERS MAP {'X-Auth': 'Bearer hunter2'})`,
  `SET s3_secret_access_key = 'hunter2'`,
  `SET GLOBAL s3_session_token TO hunter2`,
  `SET app.key = 'hunter2'`,
  `PRAGMA add_parquet_key('a', 'hunter2')`,
  `SELECT set_config('app.password', 'hunter2', false)`,
  `SELECT pgp_sym_encrypt(note, 'hunter2') FROM t`,
  `SELECT * FROM f(password := 'hunt' || 'er2')`,
  `UPDATE users SET password = crypt('hunter2', gen_salt('bf')) WHERE id = 1`,
  `SELECT 1 FROM users WHERE password = "hunter2"`,
  `UPDATE users SET password = text 'hunter2'`,
  `UPDATE users SET settings = jsonb_set(settings, '{smtp,password}', '"hunter2"')`,
  `SELECT 1 FROM users WHERE api_key SIMILAR TO 'hunter2'`,
  `UPDATE users SET api_key = character varying 'hunter2'`,
  `SELECT 1 FROM users WHERE settings ->> 'token' = 'hunter2'`,
  `INSERT INTO users (name, password) VALUES ('ann', 'hunter2')`,
  `INSERT INTO t VALUES ('{"password": "hunt er2"}')`,
  `DO $$ BEGIN ALTER ROLE ann PASSWORD 'hunter2'; END $$`,
  `DO $$ BEGIN EXECUTE format('ALTER ROLE ann PASSWORD %L', 'hunter2'); END $$`,
  `SELECT format('ALTER ROLE ann PASSWORD %L', 'hunter2')`,
  `SELECT dblink_exec('c', 'ALTER ROLE ann PASSWORD ''hunter2''')`,
  `DO $$ BEGIN ALTER ROLE ann PASSWORD/* new */'hunter2'; END $$`,
  `UPDATE users SET (name, password) = ('ann', 'hunter2')`,
  `CREATE FOREIGN TABLE t (a int) SERVER s OPTIONS (key 'hunter2')`,
  `CREATE SECRET s (TYPE s3, ANYTHING "hunter2")`,
  `SELECT 1 -- ALTER ROLE ann PASSWORD 'hunter2'`,
  `/* postgres://ann:hunter2@host */ SELECT 1`,
]

/** Only the text after these secrets shows that they are secrets, or where they end. */
const MARKED_BY_THEIR_END = [
  `ALTER ROLE ann PASSWORD 'hunt' er2'`,
  `SELECT 'hunter2' AS password`,
  `SELECT 1 FROM users WHERE 'hunter2' = "password"`,
]

describe('maskSecrets', () => {
  it.each([...SECRETS, ...MARKED_BY_THEIR_END])('masks %s', (sql) => {
    expect(maskSecrets(sql)).not.toMatch(/hunt|er2/)
    expect(holdsSecret(sql)).toBe(true)
  })

  it('masks a secret wherever the text is cut', () => {
    const cuts = SECRETS.flatMap((sql) => Array.from(sql, (_, end) => sql.slice(0, end)))
    expect(cuts.filter((cut) => /hun|er2/.test(maskSecrets(cut)))).toEqual([])
  })

  it.each([
    [
      `ALTER ROLE ann PASSWORD 'x' VALID UNTIL '2030-01-01'; SELECT 'a'`,
      `ALTER ROLE ann PASSWORD '***' VALID UNTIL '2030-01-01'; SELECT 'a'`,
    ],
    [`ATTACH 'host=a password=x user=b' AS p`, `ATTACH 'host=a password=*** user=b' AS p`],
    [`ATTACH 'postgres://ann:x@host:5432/db'`, `ATTACH 'postgres://ann:***@host:5432/db'`],
    [
      `CREATE SECRET s (TYPE s3, SECRET 'x', REGION 'eu')`,
      `CREATE SECRET s (TYPE s3, SECRET '***', REGION 'eu')`,
    ],
    [
      `SELECT 1 FROM t WHERE password = 'x' AND name = 'ann'`,
      `SELECT 1 FROM t WHERE password = '***' AND name = 'ann'`,
    ],
  ])('keeps the rest of %s', (sql, masked) => {
    expect(maskSecrets(sql)).toBe(masked)
    expect(maskSecrets(masked)).toBe(masked)
  })

  it.each([
    `SELECT name, password FROM users WHERE name = 'ann'`,
    `CREATE TABLE users (id INT PRIMARY KEY, password TEXT, note TEXT DEFAULT 'none')`,
    `SELECT * FROM orders WHERE o_orderkey = 7 AND key = 'a' AND tokens > 100`,
    `SELECT 'I forgot my password', 'https://host:8080/a', 'ann@example.com'`,
    `SELECT 1 FROM t WHERE password IS NOT NULL AND a.token = b.token AND id = 1`,
    `ALTER ROLE ann PASSWORD NULL`,
    `SET password_encryption = 'scram-sha-256'`,
    `DROP SECRET s`,
  ])('leaves %s as it is', (sql) => {
    expect(maskSecrets(sql)).toBe(sql)
    expect(holdsSecret(sql)).toBe(false)
  })

  it.each([
    "SELECT 1 FROM users WHERE (name, password) = ('ann', 'hunter2')",
    "UPDATE users SET password = CASE WHEN id = 1 THEN 'hunter2' END",
    "SELECT 1 FROM users WHERE lower(password) = 'hunter2'",
    "SELECT 1 FROM users u WHERE 'hunter2' = u.password",
    "SELECT * FROM (VALUES ('ann', 'hunter2')) AS v (name, password)",
    "DO $$ DECLARE password text := 'hunter2'; BEGIN END $$",
    "UPDATE users SET password_digest = 'hunter2'",
  ])('masks a password that stands apart from its name: %s', (sql) => {
    expect(maskSecrets(sql)).not.toContain('hunter2')
  })

  it.each([
    'UPDATE users SET password = $1',
    'SELECT 1 FROM users WHERE password = ?',
    'INSERT INTO users (password) VALUES ($1)',
    "SELECT current_setting('app.password')",
  ])('knows that %s takes a secret as a parameter', (sql) => {
    expect(maskSecrets(sql)).toBe(sql)
    expect(holdsSecret(sql)).toBe(true)
  })
})

describe('maskSecretsOfBoth', () => {
  it.each([
    [
      `SELECT 1 FROM t WHERE (token) = 4711 AND (api_key) = 'x' AND name = 'ann'`,
      `SELECT 1 FROM t WHERE token = 4711 AND api_key = 'x' AND name = 'ann'`,
      `SELECT 1 FROM t WHERE (token) = '***' AND (api_key) = '***' AND name = 'ann'`,
    ],
    [`SELECT 'hunt`, `SELECT 'hunter2' AS password`, `SELECT '***'`],
    [`SELECT 'a' || 7 / 2`, `SELECT concat(E'a', 7 // 2)`, `SELECT 'a' || 7 / 2`],
  ])('shows no more of %s than of its twin', (sql, twin, masked) => {
    expect(maskSecretsOfBoth(sql, twin)).toBe(masked)
  })
})
