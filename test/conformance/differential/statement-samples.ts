/**
 * Samples of every statement kind of PostgreSQL's parser. A script runs as a superuser on version
 * 15 or later, and drops the objects that it creates. It may leave state in its session.
 */

/** The server needs these settings, and a role `ann`. */
export const SAMPLE_SETTINGS = ['allow_in_place_tablespaces = on', 'max_prepared_transactions = 2']

/** Scripts with one statement a line, between empty lines. */
const SCRIPTS = `
CREATE TABLE goods (id int PRIMARY KEY, price int)
INSERT INTO goods VALUES (1, 2)
UPDATE goods SET price = length(set_config('app.tenant', 'update', false))
MERGE INTO goods USING (VALUES (2)) v (id) ON goods.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (2)
DELETE FROM goods WHERE id = 1 RETURNING set_config('local.mode', 'delete', false)
TRUNCATE goods
DROP TABLE goods

CREATE TABLE stock (id int NOT NULL, amount int)
CREATE UNIQUE INDEX stock_id ON stock (id)
ALTER TABLE stock REPLICA IDENTITY USING INDEX stock_id
CLUSTER stock USING stock_id
REINDEX TABLE stock
VACUUM (ANALYZE) stock
DROP TABLE stock

CREATE TABLE pairs (a int, b int)
CREATE STATISTICS pairs_ab ON a, b FROM pairs
ALTER STATISTICS pairs_ab SET STATISTICS 10
CREATE POLICY own ON pairs USING (a > 0)
ALTER POLICY own ON pairs TO ann
DROP TABLE pairs

CREATE TABLE visits (id int)
CREATE FUNCTION greet() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN SET app.tenant = 'trigger'; RETURN NEW; END$$
CREATE TRIGGER greet BEFORE INSERT ON visits FOR EACH ROW EXECUTE FUNCTION greet()
INSERT INTO visits VALUES (1)
DROP TABLE visits; DROP FUNCTION greet

CREATE TABLE notes (id int)
CREATE RULE noted AS ON INSERT TO notes DO ALSO SELECT set_config('local.mode', 'rule', false)
INSERT INTO notes VALUES (1)
DROP TABLE notes

CREATE VIEW zone AS SELECT set_config('TimeZone', 'Europe/Oslo', false)
CREATE MATERIALIZED VIEW zones AS TABLE zone WITH NO DATA
REFRESH MATERIALIZED VIEW zones
COPY (TABLE zone) TO STDOUT
DROP VIEW zone CASCADE

CREATE SCHEMA attic
CREATE SEQUENCE tickets
ALTER SEQUENCE tickets RESTART 5
ALTER SEQUENCE tickets SET SCHEMA attic
ALTER SCHEMA attic RENAME TO cellar
ALTER SCHEMA cellar OWNER TO ann
DROP SCHEMA cellar CASCADE

CREATE PROCEDURE move_in() LANGUAGE plpgsql AS $$BEGIN SET work_mem = '5MB'; LISTEN moves; END$$
ALTER PROCEDURE move_in SECURITY DEFINER
CALL move_in()
DROP PROCEDURE move_in

CREATE FUNCTION tag(a int, b int) RETURNS text RETURN set_config('app.tenant', 'operator', false)
CREATE OPERATOR <+> (FUNCTION = tag, LEFTARG = int, RIGHTARG = int)
ALTER OPERATOR <+> (int, int) SET (RESTRICT = NONE)
SELECT 1 <+> 2
DROP FUNCTION tag CASCADE

CREATE DOMAIN tagged AS text
ALTER DOMAIN tagged ADD CHECK (set_config('local.mode', VALUE, false) <> '')
SELECT 'domain'::tagged IS NULL
DROP DOMAIN tagged

CREATE TYPE mood AS ENUM ('calm')
ALTER TYPE mood ADD VALUE 'glad'
CREATE TYPE moods AS RANGE (SUBTYPE = mood)
CREATE TYPE diary AS (day date, mood mood)
CREATE CAST (diary AS mood) WITH INOUT
DROP TYPE diary, mood CASCADE

CREATE TYPE word; CREATE FUNCTION word_in(cstring) RETURNS word STRICT LANGUAGE internal AS 'textin'; CREATE FUNCTION word_out(word) RETURNS cstring STRICT LANGUAGE internal AS 'textout'
CREATE TYPE word (INPUT = word_in, OUTPUT = word_out, LIKE = text)
ALTER TYPE word SET (STORAGE = main)
DROP TYPE word CASCADE

CREATE ACCESS METHOD tree TYPE INDEX HANDLER bthandler
CREATE OPERATOR FAMILY numbers USING tree
CREATE OPERATOR CLASS small FOR TYPE int2 USING tree FAMILY numbers AS OPERATOR 3 =
ALTER OPERATOR FAMILY numbers USING tree ADD OPERATOR 3 = (int2, int8)
DROP ACCESS METHOD tree CASCADE

CREATE COLLATION bytes FROM "C"
ALTER COLLATION bytes REFRESH VERSION
CREATE CONVERSION western FOR 'UTF8' TO 'LATIN1' FROM utf8_to_iso8859_1
DROP COLLATION bytes; DROP CONVERSION western

CREATE TEXT SEARCH DICTIONARY words (TEMPLATE = simple); CREATE TEXT SEARCH CONFIGURATION prose (COPY = simple)
ALTER TEXT SEARCH DICTIONARY words (ACCEPT = false)
ALTER TEXT SEARCH CONFIGURATION prose ALTER MAPPING FOR word WITH words
DROP TEXT SEARCH DICTIONARY words CASCADE

CREATE LANGUAGE script HANDLER plpgsql_call_handler
CREATE TRANSFORM FOR date LANGUAGE script (FROM SQL WITH FUNCTION gtsvector_compress(internal))
DROP LANGUAGE script CASCADE

CREATE EXTENSION tsm_system_rows
ALTER EXTENSION tsm_system_rows UPDATE
ALTER FUNCTION system_rows NO DEPENDS ON EXTENSION plpgsql
ALTER EXTENSION tsm_system_rows DROP FUNCTION system_rows
DROP EXTENSION tsm_system_rows; DROP FUNCTION system_rows

CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN SET local.mode = 'event'; END$$
CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION audit()
COMMENT ON FUNCTION audit IS 'fires the trigger'
ALTER EVENT TRIGGER audit DISABLE
DROP FUNCTION audit CASCADE

CREATE FOREIGN DATA WRAPPER paper
ALTER FOREIGN DATA WRAPPER paper OPTIONS (size 'a4')
CREATE SERVER archive FOREIGN DATA WRAPPER paper
ALTER SERVER archive VERSION '2'
CREATE FOREIGN TABLE letters (id int) SERVER archive
CREATE USER MAPPING FOR ann SERVER archive
ALTER USER MAPPING FOR ann SERVER archive OPTIONS (shelf '1')
DROP USER MAPPING FOR ann SERVER archive
DROP FOREIGN DATA WRAPPER paper CASCADE

CREATE ROLE bob
ALTER ROLE bob CONNECTION LIMIT 1
ALTER ROLE bob SET work_mem = '6MB'
GRANT ann TO bob
GRANT USAGE ON SCHEMA public TO bob
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO bob
REASSIGN OWNED BY bob TO ann
DROP OWNED BY bob
DROP ROLE bob

CREATE DATABASE spare
ALTER DATABASE spare CONNECTION LIMIT 1
ALTER DATABASE spare SET work_mem = '7MB'
ALTER DATABASE spare REFRESH COLLATION VERSION
DROP DATABASE spare

CREATE TABLESPACE shed LOCATION ''
ALTER TABLESPACE shed SET (seq_page_cost = 2)
ALTER TABLE ALL IN TABLESPACE shed SET TABLESPACE pg_default
DROP TABLESPACE shed

CREATE PUBLICATION outbox
ALTER PUBLICATION outbox SET (publish = 'insert')
CREATE SUBSCRIPTION inbox CONNECTION '' PUBLICATION outbox WITH (connect = false, slot_name = NONE)
ALTER SUBSCRIPTION inbox SET (binary = true)
DROP SUBSCRIPTION inbox; DROP PUBLICATION outbox

ALTER SYSTEM RESET work_mem
CHECKPOINT

BEGIN
LOCK pg_am IN ACCESS SHARE MODE
SET CONSTRAINTS ALL DEFERRED
SET local.mode = 'prepared'
PREPARE TRANSACTION 'sample'
COMMIT PREPARED 'sample'

DECLARE kept CURSOR WITH HOLD FOR SELECT generate_series(1, 3)
FETCH kept
CLOSE kept

PREPARE rename (text) AS SELECT set_config('app.tenant', $1, false)
EXECUTE rename('execute')
DEALLOCATE rename

LISTEN bells
NOTIFY bells
UNLISTEN bells

EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF, BUFFERS OFF) SELECT set_config('work_mem', '8MB', false)
SHOW work_mem

CREATE TEMP TABLE copied AS SELECT 1 AS id
DISCARD TEMP

DO $$BEGIN PERFORM set_config('local.mode', 'block', false); END$$
LOAD 'plpgsql'`

export const SAMPLES: ReadonlyArray<readonly string[]> = SCRIPTS.trim()
  .split('\n\n')
  .map((script) => script.split('\n'))

/** Statements that the server refuses, because they need a label provider or a foreign server. */
export const FAILING_SAMPLES = [
  "SECURITY LABEL ON ROLE ann IS 'secret'",
  'IMPORT FOREIGN SCHEMA far FROM SERVER missing INTO public',
]

/** Kinds that no client can send, each with the reason. */
export const KINDS_WITHOUT_SAMPLE: Readonly<Record<string, string>> = {
  RawStmt: 'It wraps each statement of a text.',
  SetOperationStmt: 'The server makes it from a SelectStmt, after parsing.',
  PLAssignStmt: 'Only PL/pgSQL asks the parser for an assignment.',
}
