-- One statement a line, run in this order. A line `-- outcome` says what the port does from there on.
-- equal
CREATE TABLE early (at timestamptz(0), local timestamp(2))
INSERT INTO early VALUES ('2024-01-01 00:00:00.6Z', '2024-01-01 00:00:00.1249')
DROP TABLE early
CREATE TYPE level AS ENUM ('low', 'medium', 'high')
CREATE TABLE teams (id serial PRIMARY KEY, name varchar(20) UNIQUE, rating numeric(3,2), total numeric, tags text[] DEFAULT '{a,"b c"}', logo bytea DEFAULT '\x0102')
CREATE TABLE items (id int PRIMARY KEY, team int REFERENCES teams ON DELETE CASCADE, name text CHECK (name NOT LIKE 'x\_%'), price numeric(10,2), weight float, stars int, level level CHECK (level >= 'low'), doc jsonb, at timestamptz, host inet, code char(2), half int GENERATED ALWAYS AS (stars / 2) STORED)
INSERT INTO teams (name, total) VALUES ('red', 0.000123456), ('blue', '1e15'), ('none', NULL) RETURNING *
INSERT INTO items VALUES (1, 1, 'keep_me', 2.01, 1234567.89, 5, 'high', '{"p":10.50,"a":{"z":[1,12345678901234567890.5],"s":"1, 2:"}}', '2024-03-10 02:30 +01:00', '10.0.0.9', 'de', DEFAULT), (2, 1, 'xyz', 10, 0.00049, 4, 'low', '[1]', NULL, '::1', 'fr', DEFAULT)
INSERT INTO items VALUES (3, 2, '{name}', '0.005')
-- Names
SELECT stars AS id, id + 1 FROM items WHERE id = 1 ORDER BY id + 0
SELECT sum(stars) AS stars FROM items GROUP BY stars HAVING stars > 4
SELECT -id AS id FROM items ORDER BY id + 0
SELECT id % 2 AS stars, count(*) FROM items GROUP BY stars, id
SELECT * FROM (SELECT 1 AS a, 2 AS a, 3 AS "A") q
SELECT "A", a FROM (SELECT 1 AS a, 3 AS "A") q
SELECT * FROM items FULL JOIN teams USING (name, id)
SELECT j.id, j.x FROM (teams NATURAL JOIN (VALUES (1.0, 'a')) v (id, x)) j
SELECT public.items.id, shop.public.items.name FROM shop.public.items
WITH items AS (SELECT id + 1 AS id FROM items) SELECT * FROM items
SELECT t.id, i.id FROM teams t, teams u LEFT JOIN items i ON i.team = u.id WHERE t.id = 1
SELECT t.id FROM teams t WHERE EXISTS (SELECT FROM items WHERE team = t.id)
SELECT t.id, x.* FROM teams t LEFT JOIN LATERAL (SELECT id FROM items WHERE team = t.id ORDER BY id DESC LIMIT 1) x ON true
SELECT * FROM teams, unnest(tags, ARRAY[1, 2, 3]) WITH ORDINALITY u (a, b)
SELECT id, g FROM items, generate_series(4, stars) g
SELECT count(*) FROM generate_series(1, 1e3)
TABLE teams
VALUES (1, 'a'), (2.5, NULL) ORDER BY 1 DESC
SELECT 1 AS a UNION SELECT '2' UNION ALL (SELECT 2.5 EXCEPT SELECT 3) ORDER BY a DESC LIMIT 2
WITH RECURSIVE r (n, s) AS (SELECT 1, 'a' UNION ALL SELECT n + 1, s || n FROM r WHERE n < 4) SELECT * FROM r
WITH RECURSIVE r (n) AS (VALUES (1) UNION SELECT (n + 1) % 3 FROM r) SELECT * FROM r
SELECT id FROM items ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 1
SELECT id, sum(stars) OVER w, count(*) OVER (w ROWS 1 PRECEDING EXCLUDE CURRENT ROW) FROM items WINDOW w AS (ORDER BY stars DESC)
SELECT team, level, count(*), grouping(team) FROM items GROUP BY GROUPING SETS ((team, level), ROLLUP (team), ())
SELECT extract(year FROM at), to_char(at, 'YYYY-MM'), count(*) FROM items GROUP BY extract(year FROM at), to_char(at, 'YYYY-MM')
SELECT extract(year FROM at) + 1, doc->'a'->'z'->>0 || 'x' FROM items GROUP BY extract(year FROM at), doc->'a'->'z'->>0
SELECT id, name FROM teams GROUP BY id
-- Numbers
SELECT (extract(hour FROM at) + extract(minute FROM at) / 60)::numeric(9,2), round(0.001 - price / 7, 2) FROM items
SELECT round(price / 2, 2), round(price / 3 * 100, 1), ceil(price / 7), (price / 3)::int, stars / 100.0, price * (1 + stars / 100.0) FROM items
SELECT round(weight::numeric, 5), weight::numeric(12,3), round(weight), 0.1::real = 0.1 FROM items
SELECT id FROM items WHERE stars > (SELECT avg(stars) FROM items) AND price / 3 = 0.67
SELECT sum(10 / (stars - 4)) FILTER (WHERE stars <> 4) FROM items
SELECT 32767::smallint + 1, 99999999999999.99 * 99999999999999.99, 5 # 3, -2 ^ 2
UPDATE teams SET rating = coalesce((SELECT avg(stars) FROM items WHERE team = teams.id), 0)
UPDATE items SET price = price / 2 WHERE id = 1 RETURNING price, half
INSERT INTO teams (name, rating) SELECT 'avg' || team, avg(stars) FROM items WHERE team = 1 GROUP BY team
-- Texts, arrays, rows and JSON
SELECT id FROM items WHERE name LIKE 'keep\_%' OR name = '{name}' OR code = 'fr '
SELECT name LIKE ANY (ARRAY['k%', 'x%']), name NOT ILIKE ALL ('{K%}'), name LIKE 'keep!_%' ESCAPE '!' FROM items
SELECT id FROM items WHERE level > 'medium' AND level = ANY ('{high}') AND host = '10.0.0.9'
SELECT id, (team, stars) IN (SELECT id, 5 FROM teams), (team, stars) = (SELECT 1, 5), (team, stars) IS NOT NULL FROM items
SELECT doc::text, doc->>'p', doc->>'a', (doc->'a'->'z'->1)::text, (doc->>'p')::numeric > 10, doc['a']['z'][0], doc = '[1.0]', doc->>-1 FROM items
SELECT t.id, json_agg(i ORDER BY i.id)::text FROM teams t LEFT JOIN (SELECT id, team, price, at FROM items) i ON team = t.id GROUP BY 1
SELECT jsonb_build_object('bb', price, 'c', ARRAY[name])::text, json_build_array(at, doc)::text FROM items
SELECT array_agg(DISTINCT name), json_agg(DISTINCT stars), string_agg(DISTINCT name, ',' ORDER BY name DESC) FROM items
SELECT count(*) FROM generate_series(1, 200) WHERE CASE (random() * 0.99 + 0.5)::int % 2 + floor(random() * 2)::int WHEN 1 THEN true WHEN 2 THEN true END
SELECT '{"a":[1.50,2], "b": [1, 2]}'::json ->> k, '{"a":{"b":[1,2]}}'::json->'a'->>'b' FROM unnest('{a,b}'::text[]) k
SELECT timestamptz '1999-12-01' + interval '1 month -1 second'
SELECT 'x' || to_json(name) || to_json(id), to_json(id) || 'y' FROM items
-- Parameters
/* bound */ SELECT id, name || '{x}' FROM items WHERE id = ANY ('{1,3}') AND name NOT LIKE 'x\_%' AND price > '0.001' LIMIT '5'
/* bound */ SELECT id FROM items WHERE (stars, id) > ('4', '2') AND level >= 'medium' AND level = ANY ('{high}') AND name ~ '^k\w'
/* bound */ UPDATE teams SET logo = '\x89504e47', tags = '{"a,b",NULL}', total = total + '0.000001' WHERE name = 'red' RETURNING logo
BEGIN
/* bound */ UPDATE items SET doc = '{"b":1, "a":2}', at = '2024-01-01 10:00 +02:00', price = price * '1.195' WHERE id = '2' RETURNING doc::text
/* bound */ SELECT date_trunc('day', at), at + '1 day', round(price, '1') FROM items WHERE level = ANY ('{low}')
ALTER TABLE teams ADD COLUMN icon bytea
UPDATE teams SET icon = '\x0a0b'
COMMIT
-- Changes
UPDATE items AS i SET (stars, price) = (SELECT id + 3, id / 3.0 FROM teams WHERE id = i.team) WHERE id = 3 RETURNING i.id
UPDATE public.items SET stars = items.stars + 1 WHERE public.items.id = 3 RETURNING items.id, stars
INSERT INTO public.teams (id, name) VALUES (1, 'x') ON CONFLICT (id) DO UPDATE SET name = teams.name || excluded.name RETURNING id, name
INSERT INTO teams AS t (id, name) VALUES (1, 'y') ON CONFLICT (id) DO UPDATE SET name = t.name || excluded.name WHERE t.id = 1 RETURNING t.name
INSERT INTO teams DEFAULT VALUES
CREATE TABLE stock AS SELECT id, price, 'a' AS note FROM items WITH NO DATA
MERGE INTO stock s USING items i ON s.id = i.id WHEN MATCHED THEN UPDATE SET price = i.price WHEN NOT MATCHED AND id < 3 THEN INSERT VALUES (id, price / 3, true)
WITH next AS (SELECT id FROM stock ORDER BY id LIMIT 1), gone AS (DELETE FROM stock WHERE id IN (SELECT id FROM next) RETURNING *) SELECT * FROM gone
WITH added AS (INSERT INTO stock VALUES (7)) SELECT 1
-- Definitions
CREATE TABLE doubled AS SELECT price, price * 2 AS twice, max(price) AS most FROM items GROUP BY 1
INSERT INTO doubled VALUES (0.123, 0.123, 0.123)
CREATE VIEW cheap (key) AS SELECT id, stars / 2 AS half, level < 'high' AS is_low FROM items WHERE name NOT LIKE 'x\_%'
ALTER TABLE stock ADD flag float DEFAULT 1, ADD day date DEFAULT 'Jan 2, 2024', ADD CHECK (note = ANY (ARRAY['true'::text, 'b']))
ALTER TABLE stock ALTER flag TYPE text, ALTER price TYPE numeric(9,6) USING price::numeric / 7
INSERT INTO stock (id) VALUES (8)
CREATE UNIQUE INDEX ON stock (upper(note), (id / 2)) WHERE id > 0
CREATE TABLE "Log" (id serial PRIMARY KEY, "createdAt" timestamptz(3), n int CHECK (n >= 0.0), p numeric(5,1) CHECK (p + 1 > 0), f float8 DEFAULT 2.5)
ALTER TABLE "Log" ALTER n TYPE bigint, ALTER f TYPE int
INSERT INTO "Log" ("createdAt", n) VALUES ('2024-11-03 05:30:00.1235Z', 100000000000000)
INSERT INTO "Log" (id, n) SELECT g, g FROM generate_series(1, 3) g ON CONFLICT (id) DO UPDATE SET n = excluded.n
SET TIME ZONE 'America/New_York'
SELECT date_trunc('hour', "createdAt"), date_trunc('second', "createdAt"), regexp_replace('किताब!', '\W', '', 'g') FROM "Log"
SELECT 1.23456::numeric, substr('abc', 0, 3), current_user, '1' IN (1, '1'::text)
SELECT round(sum(total * 2e5 * total) / sum(total), 2), 'ab'::char(2) = 'ab '::varchar FROM teams WHERE total < 1
SELECT id % 2 AS "Id", count(*) FROM items GROUP BY "Id"
SELECT -id AS "Id" FROM items ORDER BY id
SELECT count(*) FROM generate_series(1, 500) WHERE floor(random() * 2) IN (0, 1) AND nullif(floor(random() * 2), 0) IS DISTINCT FROM 0
SELECT round((doc->>'p')::numeric, 1), count(*) FROM items GROUP BY (doc->>'p')::numeric
SELECT s::timestamp, s::timestamptz, s::date, s COLLATE "C" < 'a' FROM unnest('{2024-01-05T23:00:00-05:30,2024-01-05 10:00:00 UTC}'::text[]) s
CREATE VIEW lowly AS SELECT id FROM items WHERE coalesce(level, 'medium') < 'high'
ALTER TYPE level ADD VALUE 'extreme'
CREATE TABLE lists AS SELECT ARRAY[1.5] AS numbers
ALTER TABLE lists ADD few int[3], ADD at timestamptz(0)
INSERT INTO lists VALUES ('{1.234}', '{1}')
CREATE TABLE moments (at timestamptz(0) DEFAULT now())
ALTER TABLE moments ALTER at TYPE timestamptz
BEGIN
INSERT INTO moments DEFAULT VALUES RETURNING at = now()
ROLLBACK
SELECT avg(stars), 1 / 3.0 FROM items
UPDATE items SET price = price / 3 * 7
CREATE TABLE means AS SELECT avg(stars) FROM items
SELECT round(n / d, 2), trunc(n / d, 2), floor(n / d * 100), ceil(n / d * 100), round((n / d - 1) * 100), round(n / d * 100, -1), round(n::float8::numeric, 1), (n * 10 / d)::int, n / d - 1 > 0.1, n / d <= 0.67, n / d IN (0.07, 0.67) FROM (SELECT g * 0.01 AS n, d FROM generate_series(-230, 230) g, generate_series(1, 3) d) q ORDER BY n, d
WITH RECURSIVE r (n, s, p) AS (SELECT 1, 0::numeric, 1000::numeric UNION ALL SELECT n + 1, s + 0.25, p * 1.05 FROM r WHERE n < 5) SELECT * FROM r
SELECT price / 3 + 1, round(weight::numeric, 1) FROM items GROUP BY price / 3, weight::numeric
SELECT coalesce(price, 0)::text, 'a'::char(3) FROM items
INSERT INTO "Log" (id) VALUES (9), (1) ON CONFLICT (id) DO UPDATE SET n = 5 RETURNING id
SELECT * FROM json_each('{"a": 1}')
-- warned
UPDATE teams SET total = 1 / 3.0
INSERT INTO teams (total) VALUES (0.1234567890123)
SELECT substr('abc', -1, 3)
-- refused
SELECT id FROM items ORDER BY doc
SELECT id FROM items WHERE host > '10.0.0.10'
SELECT unnest(ARRAY[[1, 2], [3, 4]])
DELETE FROM items WHERE doc > '[]'
UPDATE items SET host = '0:0::1'
UPDATE teams SET tags[1] = 'x'
CREATE VIEW sorted AS SELECT id FROM items ORDER BY host LIMIT 1
ALTER TABLE stock ADD CHECK (note !~ '\ba')
WITH gone AS (DELETE FROM teams RETURNING id) SELECT count(*) FROM items
WITH gone AS (DELETE FROM items RETURNING id) SELECT count(*) FROM cheap
WITH gone AS (DELETE FROM stock RETURNING id) SELECT count(*) FROM stock
SELECT id INTO copied FROM items
SELECT ctid FROM items
SELECT min_scale(price) FROM items
SELECT (day::text || ' BC')::timestamp FROM stock
SELECT id FROM items ORDER BY team FETCH FIRST 1 ROW WITH TIES
CREATE TABLE IF NOT EXISTS log (id int)
ALTER TABLE "Log" ALTER p TYPE numeric(10,4)
ALTER TABLE "Log" ADD who text DEFAULT current_user
WITH "Stock" AS (SELECT 1 AS id) SELECT id FROM stock
INSERT INTO "Log" (id, n) VALUES (2, 1), (2, 900) ON CONFLICT (id) DO UPDATE SET n = excluded.n WHERE excluded.n > "Log".n
INSERT INTO "Log" (id, n) SELECT 2, unnest(ARRAY[1, 900]) ON CONFLICT (id) DO UPDATE SET n = excluded.n WHERE excluded.n > "Log".n
SELECT count(*) FROM (SELECT setval('teams_id_seq', 90)) q
INSERT INTO stock (id) SELECT nextval('teams_id_seq') FROM items ORDER BY id DESC
DELETE FROM stock WHERE EXISTS (SELECT FROM (SELECT 2 AS "ID") q WHERE "ID" = id)
CREATE TABLE twins AS SELECT 1 AS a, 2 AS "A"
SELECT CASE CASE CASE CASE CASE CASE CASE CASE CASE CASE CASE CASE id WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END FROM items
-- equal
CREATE TYPE side AS ENUM ('left', 'right')
CREATE TABLE pairs (id serial, a int, b int, s side, "Ä" int, "ä" int)
INSERT INTO pairs (a, b, s, "Ä", "ä") VALUES (1, 2, 'left', 3, 4)
-- refused
ALTER TABLE pairs ALTER a TYPE bigint USING b, ALTER b TYPE bigint USING a
ALTER TABLE pairs ADD COLUMN IF NOT EXISTS b int DEFAULT 7, DROP COLUMN b
-- equal
ALTER TABLE pairs ALTER a DROP DEFAULT, ALTER a TYPE bigint USING a + 1, ALTER a SET DEFAULT 2, ALTER b TYPE bigint
-- refused
DROP TYPE side CASCADE
-- equal
SELECT * FROM pairs
CREATE TYPE grade AS ENUM ('b', 'd')
ALTER TYPE grade ADD VALUE 'c' AFTER 'b'; ALTER TYPE grade ADD VALUE 'a' BEFORE 'b'; ALTER TYPE grade ADD VALUE 'e'
ALTER TYPE grade RENAME VALUE 'c' TO 'x'
SELECT enumlabel, enumsortorder FROM pg_enum JOIN pg_type t ON t.oid = enumtypid WHERE typname = 'grade'
CREATE SCHEMA shop
CREATE SCHEMA IF NOT EXISTS shop
CREATE TABLE shop.inside (id serial)
DROP SCHEMA shop CASCADE
SELECT count(*) FROM pg_namespace WHERE nspname = 'shop'
CREATE TABLE blanks (n int, word varchar(3))
INSERT INTO blanks VALUES (NULL, NULL), (1, 'é     ')
/* bound */ INSERT INTO blanks VALUES (2, 'abc  ')
INSERT INTO blanks SELECT 3, unnest(ARRAY['a', 'b    '])
UPDATE blanks SET word = word || '  '
CREATE TABLE terms (id int PRIMARY KEY, "Term" interval)
INSERT INTO terms VALUES (1, '1 month'), (2, '1 day')
UPDATE terms SET "Term" = '30 days' WHERE id = 1
INSERT INTO terms VALUES (2, '24 hours') ON CONFLICT (id) DO UPDATE SET "Term" = excluded."Term"
CREATE UNIQUE INDEX ON terms ((id + 1))
CREATE TABLE returned (id serial, n int)
/* bound */ INSERT INTO returned (n) VALUES ('1') RETURNING n + '2', 'it''s $1 \', '1.50'::numeric, 't'::bool, '\x00ff'::bytea, '{"a": 1}'::jsonb
/* bound */ UPDATE returned SET n = '2' RETURNING n = ANY('{2,NULL}'), '{"a,b",NULL}'::text[], '{}'::int[], '-Infinity'::float8, '0.1'::float4, '1 mon -2 days 03:00'::interval
/* bound */ DELETE FROM returned WHERE n = '2' RETURNING '0044-03-15 BC'::date, '12000-01-01'::timestamp, '2020-01-01 10:00+02'::timestamptz, '10:00+02'::timetz
SELECT to_json(b), a FROM pairs LEFT JOIN blanks b ON b.n IS NULL
SELECT to_json(blanks), to_json(q) FROM blanks FULL JOIN (SELECT NULL::int AS n) q USING (n)
SELECT count(q), count(b) FROM blanks b RIGHT JOIN pairs ON b.n = a LEFT JOIN LATERAL (SELECT nullif(a, a)) q ON true
SELECT upper('éa' COLLATE "C"), lower('ÉA' || word COLLATE "POSIX"), upper(word), word COLLATE "C" ILIKE 'É%' FROM blanks
SELECT upper(w), upper(w COLLATE "default"), upper(coalesce(NULL, w)) FROM (SELECT trim(word COLLATE "C") AS w FROM blanks) q
CREATE TABLE spaced (id serial, a varchar(2) DEFAULT 'a    ', b text, c int)
INSERT INTO spaced (b, c) VALUES ('abc    ', 1), (NULL, NULL)
ALTER TABLE spaced ALTER b TYPE varchar(4), ALTER c TYPE varchar(2) USING c || '   ', ALTER id TYPE bigint
SELECT 'a' ~* '[\.-Z]', 'a' ~* '[\t-B]'
SELECT upper(w || ('é' COLLATE "default")) FROM (SELECT word COLLATE "C" AS w FROM blanks) q
SELECT t::timestamp, t::timestamptz, t::time FROM unnest('{2020-01-01 10:00:00.1234567,2020-12-31 23:59:59.9999999,2020-01-01 10:00:00.0000025,2020-01-01 10:00:00.5}'::text[]) t
SELECT int4pl(n, '2'), int84div(7, 2), float8div(7, 2), int4um(n), textcat(word, 'x'), texteq(word, 'abc'), textlike(word, 'a%'), date_mi('2020-03-01', '2020-02-01'), numeric_add(1, 2.5) FROM blanks
SELECT n, width_bucket(n, 0, 3000000000000000000, 3), width_bucket(-n, 0, -3000000000000000000, 3) FROM (VALUES (999999999999999999.9), (1000000000000000000)) v (n)
SELECT i, c, width_bucket(i / 100::float8, 0.1, 0.7, c), width_bucket(i / 100::float8, 0.9, 0, c) FROM generate_series(0, 90) i, generate_series(1, 12) c
CREATE TABLE letters (c text COLLATE "C", t text, big text GENERATED ALWAYS AS (upper(c)) STORED)
INSERT INTO letters (c, t) SELECT w, w FROM unnest('{éa bÉc,É,ς,σ,Σ,K,k,ſ,ᾼ,x%,-,],\\,""}'::text[]) w
ALTER TABLE letters ADD UNIQUE (t)
CREATE INDEX small ON letters (lower(c), upper(c))
SELECT indexdef FROM pg_indexes WHERE indexname = 'small'
SELECT t, upper(c), initcap(c), upper(c COLLATE "default"), c ~ '^\w', c ~* 'é|k', c ~* '[[:upper:]]', regexp_replace(c, '\W', '', 'g') FROM letters
SELECT t, c ILIKE 'é%' ESCAPE '!', c NOT ILIKE 'xX%' ESCAPE 'X', c ILIKE '\' ESCAPE 'X', c ILIKE 'XXX%' ESCAPE 'X', t ILIKE 'é%' ESCAPE '!' FROM letters
SELECT t, t ~* 'Σ', t ~* 'ς', t ~* 's|ᾳ|\u00e9', t ~* '^[^a-z]', t ~* '[k-]', t ~* '[]k]', t ~* '[Α-Ω]', t ~* '[\u03b1-\uffff]' FROM letters
SELECT i / n, interval '1 month' / n, interval '30 days' / n FROM unnest('{1 month,30 days,720 hours,1 mon -30 days}'::interval[]) i, generate_series(1, 7) n
CREATE TABLE days AS SELECT timestamptz '2020-03-07 12:00' + n * interval '1 day' AS d FROM generate_series(0, 40) n
SELECT d::date + interval '1 month', d::date + interval '30 days', max(d + '1 day'), max(d + '24 hours') FROM days GROUP BY 1, d::date + interval '30 days'
/* bound */ SELECT d::date + '1 month'::interval, d::date + '30 days'::interval FROM days
SELECT a.d + '1 month', b.d, (SELECT count(*) FROM days WHERE d > a.d - interval '30 days') FROM days a LEFT JOIN days b ON b.d = a.d + '1 month' OR b.d = a.d + '30 days'
SELECT * FROM generate_series(date '2020-02-01' + interval '1 month', date '2020-02-01' + interval '30 days', '1 day')
SELECT a, json_agg(blanks ORDER BY word) FROM pairs LEFT JOIN blanks ON n > a GROUP BY a
SELECT to_json(blanks) FROM pairs LEFT JOIN blanks ON n IS NULL FOR UPDATE OF pairs
SELECT (SELECT date '2024-01-31' + p.i) FROM (VALUES (interval '1 month'), ('30 days')) p (i)
CREATE TABLE plans (id int PRIMARY KEY, i interval, d date DEFAULT '2024-01-31', due date)
INSERT INTO plans (id, i) VALUES (1, '1 month'), (2, '30 days'), (3, '720 hours'), (4, NULL)
SELECT * FROM plans WHERE EXISTS (SELECT 1 FROM plans q WHERE q.d + plans.i < '2024-03-01')
SELECT id, (SELECT count(*) FROM plans q WHERE q.i = p.i AND q.d + p.i < '2024-03-01') FROM plans p
SELECT id, (SELECT d + i) FROM plans FOR UPDATE
SELECT id, n FROM plans, generate_series(d::timestamp, '2024-03-05', i) n
SELECT p.id, count(q), max((SELECT q.d + q.i)) FROM plans p LEFT JOIN plans q ON q.id > p.id GROUP BY 1
WITH w AS (SELECT id, d, ARRAY[i] AS a FROM plans) SELECT id, (SELECT d + x) FROM w, LATERAL (SELECT a[1] AS x) l
SELECT id FROM plans WHERE (d + i, 1) IN (SELECT date '2024-03-01', 1)
CREATE VIEW dues AS SELECT id, (SELECT d + i) AS due FROM plans
UPDATE plans SET due = (SELECT d + i)
MERGE INTO plans p USING plans q ON p.id = q.id WHEN MATCHED THEN UPDATE SET due = (SELECT p.d + p.i + q.i)
DELETE FROM plans p WHERE EXISTS (SELECT 1 FROM plans q WHERE q.d + p.i < '2024-03-01')
DROP VIEW dues
CREATE SEQUENCE shared
CREATE TABLE twice (a int DEFAULT nextval('shared'), b int DEFAULT nextval('shared'), c int)
INSERT INTO twice (c) VALUES (1)
INSERT INTO twice (b) VALUES (1), (2)
SELECT n FROM (SELECT nextval('shared') AS n) q
INSERT INTO twice (b) SELECT b FROM twice UNION ALL SELECT b + 10 FROM twice
WITH q AS (TABLE twice UNION ALL TABLE twice) INSERT INTO twice (b) SELECT b FROM q RETURNING b
ALTER SEQUENCE shared RESTART
BEGIN
-- warned
ALTER SEQUENCE shared RESTART
-- equal
COMMIT
-- refused
INSERT INTO twice (c) VALUES (1), (2)
SELECT count(*) FROM (SELECT nextval('shared') AS n) q
CREATE VIEW locking AS SELECT n FROM blanks FOR UPDATE
SELECT (SELECT d + i) FROM plans GROUP BY id, d, i
