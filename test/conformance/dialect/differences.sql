-- What DuckDB would answer otherwise. The form is that of statements.sql.
-- equal
CREATE TABLE users (id serial PRIMARY KEY, email text UNIQUE, code text, seen timestamp, n int DEFAULT 7)
INSERT INTO users (email, code, seen) VALUES ('b', 'AB-12 CD-', '2024-03-05 10:45'), ('d', 'x', NULL)
CREATE TABLE posts (id serial PRIMARY KEY, author int REFERENCES users ON DELETE CASCADE, slug varchar(9) UNIQUE, title text)
-- The order of an upsert's rows
INSERT INTO users (email) VALUES ('a'), ('b'), ('c'), ('d') ON CONFLICT (email) DO UPDATE SET n = 1 RETURNING email, id
/* bound */ INSERT INTO users (id, email, n) VALUES (DEFAULT, 'z', '1'), (DEFAULT, 'b', DEFAULT), (DEFAULT, 'y', '2'), (DEFAULT, 'x', '3') ON CONFLICT DO NOTHING RETURNING *
INSERT INTO users (id, email) VALUES (DEFAULT, 'k'), (2, 'l'), (DEFAULT, 'e'), (1, 'm') ON CONFLICT (id) DO UPDATE SET email = excluded.email RETURNING id
INSERT INTO posts (author, title) VALUES (1, 'same'), (2, 'other'), (1, 'same'), (1, NULL), (1, 'same') ON CONFLICT (id) DO NOTHING RETURNING id
INSERT INTO posts (author, slug) SELECT 1, 's' || i * 37 % 101 FROM generate_series(1, 60) i ORDER BY i ON CONFLICT DO NOTHING RETURNING slug, id
WITH new AS (SELECT unnest('{q,s37,p,s74,o}'::text[]) AS slug) INSERT INTO posts (slug) TABLE new ON CONFLICT (slug) DO UPDATE SET title = 't' RETURNING slug
WITH new AS (INSERT INTO posts (slug) VALUES ('q'), ('r') ON CONFLICT DO NOTHING RETURNING id) SELECT count(*) FROM new
-- Regular expressions
SELECT regexp_matches(code, '[A-Z]+'), regexp_match(code, '([A-Z]+)-(\d+)') FROM users
SELECT email, regexp_matches(code, '([a-z]+)-(\d*)', 'gi') FROM users
SELECT m[1] FROM users, regexp_matches(code, '\d', 'g') m
SELECT regexp_replace(code, '[^0-9]*', '', 'g'), regexp_replace('https://www.a.org', '^https?://(www\.)?', ''), code ~ ('^' || left(code, 1) || '.\d?') FROM users
-- Times
SELECT seen AT TIME ZONE 'UTC+2', seen AT TIME ZONE 'PST', seen::timestamptz AT TIME ZONE '+05:30', seen AT TIME ZONE interval '2 hours' FROM users
SELECT date_trunc('century', timestamp '2000-06-01'), date_trunc('hour', interval '1 day 02:03'), date_trunc('mon', seen), date_part('mins', seen) FROM users
SELECT to_date('69-01-02', 'YY-MM-DD'), to_date('February 29', 'Month DD'), to_timestamp('2024-01-02 12:30:45.5', 'YYYY-MM-DD HH:MI:SS.MS')
SELECT t::time(0), (t - '00:00')::interval(1) FROM unnest('{10:00:00.55,23:59:59.5}'::time[]) t
BEGIN
UPDATE users SET n = n
SELECT count(*) FROM generate_series(1, 3000000)
SELECT statement_timestamp() > now(), clock_timestamp() > now(), statement_timestamp() = statement_timestamp() FROM users
COMMIT
-- Numbers
CREATE TABLE prices (n int, price numeric(10,2), weight real)
INSERT INTO prices SELECT i, nullif(i, 3) * 1.5, i / 4.0 FROM generate_series(1, 10) i
SELECT '$' || coalesce(price, 0), (CASE WHEN n > 5 THEN price ELSE 0.5 END)::text, price / 7 % 1 FROM prices
SELECT mode() WITHIN GROUP (ORDER BY n % 3), percentile_disc(0.3) WITHIN GROUP (ORDER BY n DESC), percentile_disc(ARRAY[0.1, 0.95]) WITHIN GROUP (ORDER BY price), sum(weight) FROM prices
SELECT s::numeric, encode(repeat(s, 40)::bytea, 'base64') FROM unnest('{0.125}'::text[]) s
-- Lengths
CREATE TABLE codes (c char(4) PRIMARY KEY, d char(2) DEFAULT 'x', v varchar(4), t text, tags varchar(2)[])
INSERT INTO codes (c, v, t, tags) VALUES ('ab', 'ab ', 'ab ', '{ab,c}'), ('abcd  ', 'a', 'abcd', NULL), ('', NULL, NULL, '{}')
/* bound */ UPDATE codes SET d = '' WHERE c = 'ab' OR c IN ('abcd ', 'too long')
SELECT c, c = v, c = t, c > 'ab', c = d, c || '.', concat(c, '.'), length(c), octet_length(c), c::text, upper(c), c LIKE '%b', c = ANY ('{ab,x}'), to_json(c) FROM codes
SELECT max(c), min(c::char(6)), string_agg(c, ',' ORDER BY c), count(*) FILTER (WHERE c IN (SELECT v FROM codes)) FROM codes
SELECT 'a'::char(3), lpad(12::char(5), 5, '0'), 'abc'::char, coalesce(NULL, c) = 'ab', CASE c WHEN 'ab' THEN 1 END FROM codes
/* bound */ SELECT c = 'ab  ', c = ANY ('{"ab  ",abcd}') FROM codes
SELECT c FROM codes UNION SELECT c FROM codes UNION SELECT NULL
UPDATE codes SET t = c, v = d
ALTER TABLE codes ALTER d TYPE char(3), ALTER c TYPE text
-- JSON
CREATE TABLE docs (id int PRIMARY KEY, j jsonb, host inet, word text COLLATE "C", c char(3), v varchar(3))
INSERT INTO docs VALUES (1, '{"a": 1, "/b": [1.50]}', '10.0.0.9', 'é', 'a', 'a'), (2, '{"a": 1.0, "/b": [1.5]}', '10.0.0.10', NULL, NULL, NULL), (3, '{"a": "x"}', NULL, NULL, NULL, NULL)
SELECT count(DISTINCT j), count(DISTINCT host), (SELECT count(*) FROM (SELECT DISTINCT j FROM docs) q), (SELECT count(*) FROM (SELECT DISTINCT ON (j) id FROM docs) q) FROM docs
SELECT id, count(*) OVER (PARTITION BY j), j -> '/b', (j::json -> 'a')::text FROM docs
SELECT DISTINCT * FROM docs ORDER BY id
SELECT docs.*, count(*) FROM docs GROUP BY id
SELECT j -> 'a', count(*) FROM docs WHERE id > 1 GROUP BY 1
SELECT id, e.*, t.value FROM docs, jsonb_each(j) e JOIN json_each_text(j::json) t USING (key)
SELECT to_json(ARRAY[[1, 2], [3, 4]])
-- What a view or a new table keeps
CREATE VIEW viewed AS SELECT *, id / 2.0 AS half FROM docs
CREATE TABLE copied AS SELECT * FROM viewed
SELECT table_name, column_name, data_type, character_maximum_length FROM information_schema.columns WHERE table_name IN ('viewed', 'copied')
SELECT upper(word), c = 'a', j::text, round(half) FROM viewed
SELECT upper(word), c = 'a', j::text, round(half) FROM copied
INSERT INTO copied (c, v) VALUES ('b', 'abc  ')
-- refused
SELECT c FROM docs INTERSECT SELECT v FROM docs
SELECT c FROM docs UNION SELECT c::char(5) FROM docs
SELECT id FROM viewed ORDER BY host
SELECT id FROM copied ORDER BY j
SELECT j, count(*) FROM docs GROUP BY j
SELECT j FROM docs UNION SELECT j FROM docs
SELECT email FROM users ORDER BY email COLLATE "en-US-x-icu"
CREATE TABLE sorted (word text COLLATE "en-US-x-icu")
SELECT j ->> '$.a' FROM docs
SELECT format('{}', id) FROM docs
SELECT (price / 7)::text FROM prices
SELECT s::numeric FROM unnest('{0.1234567890123456}'::text[]) s
SELECT regexp_replace(code, 'A|AB', '') FROM users
SELECT code ~ (code || '\w') FROM users
SELECT seen AT TIME ZONE 'IST' FROM users
SELECT ROW(1, 2)
SELECT ARRAY[[1, 2], [3, 4]]
SELECT count(*) OVER (ORDER BY seen RANGE '1 month' PRECEDING), count(*) OVER (ORDER BY seen RANGE '30 days' PRECEDING) FROM users
ALTER TABLE users ADD CHECK (seen + interval '1 month' <> seen + interval '30 days' OR true)
ALTER TABLE users ADD UNIQUE (seen) DEFERRABLE
INSERT INTO users (email) VALUES ('l'), ('m') ON CONFLICT (email) DO UPDATE SET email = users.email || '2' RETURNING id
SELECT set_config('app.tenant', lower('A'), false)
SELECT nextval('posts_id_seq'), currval('posts_id_seq')
