/**
 * Keeps the map of a database's stored code up to date. Reading all code is slow, so the server is
 * usually asked only for a version: a sum that changes with each definition.
 */
import { RUNS_SQL } from '../read-only/harmless-code.ts'
import { CodeMap, LOCKS_ROWS, RETURNS_CURSOR, type StoredObject } from './code-map.ts'

/** Objects with a lower OID belong to PostgreSQL itself. */
const FIRST_USER_OID = 16_384
const SET_CONFIG_OID = 2078
const CURRENT_SETTING = ':funcid (?:2077|3294) '
/** Captures the bytes of a constant text, after the four of its header. */
const TEXT = '[{]CONST :consttype 25 [^[}]*[[](?: -?[0-9]+){4} ([-0-9 ]+) ]'
const SETTING_NAME = `${CURRENT_SETTING}[^{]*(?:${TEXT})?`
/** Turns the bytes that `TEXT` has captured as `found` into their text. */
const FOUND_TEXT = `(SELECT convert_from(decode(string_agg(lpad(to_hex(byte::int & 255), 2, '0'), ''
  ORDER BY place), 'hex'), getdatabaseencoding())
  FROM unnest(string_to_array(found[1], ' ')) WITH ORDINALITY AS bytes (byte, place))`
const XID_AGE_OID = 1181
const NAMES_MAX = 10_000
/** Patterns in stored trees: CURRENT_TIMESTAMP and its kin, CURRENT_DATE, `'now'::text::date`. */
const TIME_KEYWORD = 'SQLVALUEFUNCTION :op [1-8] '
const DATE_KEYWORD = 'SQLVALUEFUNCTION :op 0 '
const TEXT_TO_TIME = ':resulttype (1082|1083|1114|1184|1266) :resultcollid 0 :coerceformat'
/** Keywords such as IN, LIKE and ORDER BY use these operators without their symbols. */
const IMPLIED_OPERATOR = '^([<>]=?|=|<>|!?~|!?~~[*]?)$'
/** A stored tree has a string constant as the list of its bytes. */
const bytesOf = (text: string): string => Buffer.from(text).join(' ')

const USES_OF_FUNCTIONS = `pg_catalog.pg_depend
  WHERE refclassid = 'pg_catalog.pg_proc'::pg_catalog.regclass AND refobjid >= ${FIRST_USER_OID}`
const DOMAIN_CHECKS = `pg_catalog.pg_constraint WHERE contypid >= ${FIRST_USER_OID}`
/** Views, and tables with rules or policies. Renaming one changes its row in `pg_class`. */
const RELATIONS_WITH_CODE = `(SELECT (SELECT xmin FROM pg_catalog.pg_class WHERE oid = ev_class) FROM (
  SELECT ev_class FROM pg_catalog.pg_rewrite WHERE oid >= ${FIRST_USER_OID}
  UNION SELECT polrelid FROM pg_catalog.pg_policy) AS named) AS relations`
const ONLY_AT_PRIMARY = `pg_catalog.pg_class
  WHERE relpersistence = 'u' OR relkind IN ('S', 'f') AND relpersistence = 'p'`

/** A changed row of the catalog has a new `xmin`. */
const sumOf = (rows: string): string =>
  `(SELECT pg_catalog.sum(xmin::pg_catalog.text::pg_catalog.int8) FROM ${rows})`

/**
 * An expression for the version of functions, views, the checks of domains, and what uses a
 * function. It needs no scan.
 */
export const CODE_VERSION = `pg_catalog.concat_ws('.', 'code',
  ${sumOf(`pg_catalog.pg_proc WHERE oid >= ${FIRST_USER_OID}`)},
  ${sumOf(`pg_catalog.pg_rewrite WHERE oid >= ${FIRST_USER_OID}`)},
  ${sumOf('pg_catalog.pg_policy')},
  ${sumOf(RELATIONS_WITH_CODE)},
  ${sumOf(DOMAIN_CHECKS)},
  ${sumOf(USES_OF_FUNCTIONS)}, '')`
export const VERSION_QUERY = `SELECT ${CODE_VERSION}`
/** The same, followed by the version of sequences, and of unlogged and foreign tables. */
export const FULL_VERSION = `pg_catalog.concat(${CODE_VERSION}, ${sumOf(ONLY_AT_PRIMARY)}, '.',
  ${sumOf(`pg_catalog.pg_inherits WHERE inhrelid IN (SELECT ftrelid FROM pg_catalog.pg_foreign_table)`)}, '.')`
/** The same, followed by the version of the names, foreign keys and partitions of all tables. */
const TABLES_VERSION = `pg_catalog.concat_ws('.', ${FULL_VERSION},
  (SELECT pg_catalog.sum(pg_catalog.hashtext(pg_catalog.concat(oid, relname)))
    FROM pg_catalog.pg_class WHERE relkind IN ('r', 'p', 'f') AND relpersistence <> 't'),
  ${sumOf(`pg_catalog.pg_constraint WHERE contype = 'f'`)},
  ${sumOf('pg_catalog.pg_inherits')}, '')`

/**
 * Returns JSON for `StoredCode.load`. Expressions are read from their stored trees, because the
 * functions that print them would wait for locks on their tables. `domains` pairs the name of each
 * domain whose check calls code with every type that contains the domain.
 */
export const CODE_QUERY = `SET LOCAL search_path = pg_catalog, pg_temp; SET LOCAL jit = off;
WITH RECURSIVE stored AS (
  SELECT oid, proname, prosrc, prokind FROM pg_proc WHERE oid >= ${FIRST_USER_OID} AND (prokind = 'a'
    OR prolang NOT IN (SELECT oid FROM pg_language WHERE lanname IN ('c', 'internal')))
), triggers AS (
  SELECT oid FROM pg_proc WHERE oid >= ${FIRST_USER_OID} AND prorettype = 'trigger'::regtype
    AND prolang = (SELECT oid FROM pg_language WHERE lanname = 'plpgsql')
), domains (oid, typname) AS (
  SELECT oid, typname FROM pg_type WHERE oid IN (
    SELECT contypid FROM ${DOMAIN_CHECKS} AND (oid IN (SELECT objid FROM ${USES_OF_FUNCTIONS})
      OR conbin::text LIKE '%:funcid ${SET_CONFIG_OID} %'))
  UNION SELECT coalesce(reltype, objid), typname FROM domains
    JOIN pg_depend ON refclassid = 'pg_type'::regclass AND refobjid = domains.oid
    LEFT JOIN pg_class ON classid = 'pg_class'::regclass AND pg_class.oid = objid
    WHERE classid = 'pg_type'::regclass OR reltype <> 0
), tokens (token, func) AS (
  SELECT CASE WHEN oprname ~ '${IMPLIED_OPERATOR}' THEN '' ELSE oprname::text END, oprcode::oid
    FROM pg_operator WHERE oid >= ${FIRST_USER_OID}
  UNION SELECT CASE castcontext WHEN 'e' THEN '::' ELSE '' END, castfunc FROM pg_cast WHERE oid >= ${FIRST_USER_OID}
  UNION SELECT '.' || proname, oid FROM pg_proc WHERE oid >= ${FIRST_USER_OID} AND pronargs - pronargdefaults <= 1
    AND (SELECT typtype FROM pg_type WHERE oid = proargtypes[0]) IN ('c', 'p')
  UNION SELECT unnest('{insert,update}'::text[]), refobjid FROM ${USES_OF_FUNCTIONS}
    AND classid = 'pg_type'::regclass AND objid IN (SELECT oid FROM pg_type WHERE typdefaultbin IS NOT NULL)
), trees (kind, relation, tree) AS (
  SELECT CASE ev_type WHEN '1' THEN 'read' ELSE 'write' END, ev_class, ev_action::text
    FROM pg_rewrite WHERE oid >= ${FIRST_USER_OID}
  UNION ALL SELECT CASE WHEN relrowsecurity AND polcmd IN ('r', '*') THEN 'read' ELSE 'write' END,
    polrelid, polqual::text FROM pg_policy JOIN pg_class ON pg_class.oid = polrelid WHERE polqual IS NOT NULL
  UNION ALL SELECT 'write', polrelid, polwithcheck::text FROM pg_policy WHERE polwithcheck IS NOT NULL
  UNION ALL SELECT CASE WHEN tgfoid IN (TABLE triggers) AND concat(tgqual) !~ ':funcid |COERCETODOMAIN' THEN 'fires' ELSE 'write' END,
    tgrelid, concat('funcid ', tgfoid, ' ', tgqual) FROM pg_trigger WHERE NOT tgisinternal
  UNION ALL SELECT 'write', adrelid, adbin::text FROM pg_attrdef
    WHERE oid IN (SELECT objid FROM ${USES_OF_FUNCTIONS}) OR adbin::text LIKE '%:funcid ${SET_CONFIG_OID} %'
  UNION ALL SELECT 'write', conrelid, conbin::text FROM pg_constraint
    WHERE oid IN (SELECT objid FROM ${USES_OF_FUNCTIONS}) OR conbin::text LIKE '%:funcid ${SET_CONFIG_OID} %'
), objects (kind, name, code) AS (
  SELECT CASE WHEN oid IN (TABLE triggers) THEN 'trigger' ELSE 'function' END, proname, CASE
    WHEN prokind = 'a' THEN (SELECT concat_ws('( ', aggtransfn, aggfinalfn, aggcombinefn, aggmtransfn,
      aggminvtransfn, aggmfinalfn, '') FROM pg_aggregate WHERE aggfnoid = oid)
    WHEN prosrc = '' THEN substr(pg_get_functiondef(oid), length('CREATE ')) ELSE prosrc END FROM stored
  UNION ALL SELECT 'function', proname, pg_get_expr(proargdefaults, 0) FROM pg_proc
    WHERE oid IN (SELECT oid FROM stored) AND proargdefaults::text ~ ':funcid |SQLVALUEFUNCTION'
  UNION ALL SELECT 'function', proname, '${RETURNS_CURSOR}' FROM pg_proc
    WHERE oid >= ${FIRST_USER_OID} AND (proallargtypes || prorettype) && '{refcursor,_refcursor}'::regtype[]::oid[]
  UNION ALL SELECT DISTINCT 'volatile', proname, NULL FROM pg_proc WHERE provolatile = 'v' AND oid NOT IN (TABLE triggers)
  UNION ALL SELECT 'unreadable', proname, NULL FROM pg_proc WHERE proname IN (SELECT proname FROM stored)
    AND prolang NOT IN (SELECT oid FROM pg_language WHERE lanname IN ('sql', 'plpgsql'))
    AND prokind <> 'a' AND (provolatile = 'v' OR oid IN (SELECT oid FROM stored))
  UNION ALL SELECT 'materialized', relname, NULL FROM pg_class
    WHERE oid IN (SELECT relation FROM trees) GROUP BY relname HAVING bool_and(relkind = 'm')
  UNION ALL SELECT 'behind', token, quote_ident(proname) || '(' FROM tokens JOIN pg_proc ON oid = func
    WHERE provolatile = 'v' OR oid IN (SELECT oid FROM stored)
  UNION ALL SELECT DISTINCT 'behind', unnest(ARRAY['::', (SELECT concat(
      (SELECT 'declare ' FROM pg_class WHERE oid = typrelid AND relkind <> 'c'), typname) FROM pg_type WHERE oid = domains.oid)]
    || ARRAY(SELECT proname || '(' FROM pg_proc WHERE proname ~ '^jsonb?_populate_record'
      OR oid >= ${FIRST_USER_OID} AND domains.oid = ANY (proargtypes::oid[] || proallargtypes || prorettype)
  )), quote_ident(typname) FROM domains
  UNION ALL SELECT kind, relname, (
    SELECT string_agg(DISTINCT CASE used[1]
      WHEN 'relid' THEN (SELECT quote_ident(relname) FROM pg_class WHERE oid = used[2]::oid)
      WHEN ':resulttype' THEN (SELECT string_agg(quote_ident(typname), ' ') FROM domains WHERE oid = used[2]::oid)
      ELSE (SELECT quote_ident(proname) || '()' FROM pg_proc WHERE oid = used[2]::oid AND oid <> ${SET_CONFIG_OID}
        AND (oid >= ${FIRST_USER_OID} OR provolatile <> 'i'))
    END, ' ') FROM regexp_matches(tree, '(funcid|fnoid|relid|:resulttype) ([0-9]+)', 'g') AS used
  ) FROM trees JOIN pg_class ON oid = relation
  UNION ALL SELECT kind, relname, CASE WHEN tree ~ '${TIME_KEYWORD}' THEN 'now(' ELSE 'current_date' END
    FROM trees JOIN pg_class ON oid = relation WHERE tree ~ '${TIME_KEYWORD}|${DATE_KEYWORD}|${TEXT_TO_TIME}'
  UNION ALL SELECT kind, relname, 'age(xmin)' FROM trees JOIN pg_class ON oid = relation
    WHERE tree LIKE '%:funcid ${XID_AGE_OID} %'
  UNION ALL SELECT kind, relname, '${LOCKS_ROWS}' FROM trees JOIN pg_class ON oid = relation
    WHERE tree LIKE '%:hasForUpdate true %'
  UNION ALL SELECT kind, relname, 'tablesample' FROM trees JOIN pg_class ON oid = relation
    WHERE tree LIKE '%{TABLESAMPLECLAUSE %'
  UNION ALL SELECT kind, relname, 'transaction_read_only' FROM trees JOIN pg_class ON oid = relation
    WHERE tree ~ '${bytesOf('transaction_read_only')}|${bytesOf('in_hot_standby')}'
  UNION ALL SELECT DISTINCT kind, relname, proname || '(' || CASE
    WHEN tree ~ (':funcid ' || runs.oid || ' [^{]*([{]CONST [^}]*[}] )*[{](?!CONST)') THEN 'computed'
    ELSE quote_literal(${FOUND_TEXT}) END || ')'
    FROM trees JOIN pg_class ON oid = relation
    JOIN pg_proc runs ON runs.oid >= ${FIRST_USER_OID} AND proname ~ '${RUNS_SQL.source}' AND tree LIKE '%:funcid ' || runs.oid || ' %'
    LEFT JOIN regexp_matches(tree, '${TEXT}', 'g') AS found ON true
  UNION ALL SELECT DISTINCT 'setting', relname, ${FOUND_TEXT}
    FROM trees JOIN pg_class ON oid = relation, regexp_matches(tree, '${SETTING_NAME}', 'g') AS found
    WHERE kind = 'read' AND tree ~ '${CURRENT_SETTING}'
  UNION ALL SELECT 'read', relname, pg_get_ruledef(rule.oid)
    FROM pg_rewrite rule JOIN pg_class ON pg_class.oid = ev_class
    WHERE rule.oid >= ${FIRST_USER_OID} AND ev_action::text LIKE '%:funcid ${SET_CONFIG_OID} %'
  UNION ALL SELECT 'opaque', relname, NULL FROM pg_class WHERE relkind = 'f'
  UNION ALL SELECT 'opaque', relname, 'set_config(unknown, unknown, unknown)' FROM pg_policy JOIN pg_class ON pg_class.oid = polrelid
    WHERE concat(polqual, polwithcheck) LIKE '%:funcid ${SET_CONFIG_OID} %'
  UNION ALL SELECT 'opaque', typname, (
    SELECT concat(string_agg(pg_get_constraintdef(oid), ' ')) FROM pg_constraint WHERE contypid = pg_type.oid
  ) FROM pg_type WHERE typtype = 'd' AND oid >= ${FIRST_USER_OID}
  UNION ALL SELECT DISTINCT 'table', relname, NULL FROM pg_class
    WHERE relkind IN ('r', 'p', 'm', 'f') AND relpersistence <> 't' OR relkind = 'v' AND oid < ${FIRST_USER_OID}
  UNION ALL SELECT CASE WHEN relpersistence = 'u' THEN 'primary' WHEN relkind = 'S' THEN 'sequence' ELSE 'foreign' END,
    relname, CASE relkind WHEN 'f' THEN (SELECT nspname FROM pg_namespace WHERE oid = relnamespace) END FROM ${ONLY_AT_PRIMARY}
  UNION ALL SELECT 'foreign', relname, (SELECT nspname FROM pg_namespace WHERE oid = relnamespace)
    FROM pg_class WHERE relkind <> 'f' AND oid IN (
    WITH RECURSIVE above (oid) AS (SELECT ftrelid FROM pg_foreign_table
      UNION SELECT inhparent FROM pg_inherits JOIN above ON above.oid = inhrelid) TABLE above)
  UNION ALL SELECT 'primary', relname, NULL FROM pg_class WHERE relpersistence = 'p' AND oid IN (
    WITH RECURSIVE above (oid) AS (SELECT oid FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r'
      UNION SELECT inhparent FROM pg_inherits JOIN above ON above.oid = inhrelid) TABLE above)
  UNION ALL SELECT 'own', relname, NULL FROM pg_class
    WHERE oid >= ${FIRST_USER_OID} AND relkind IN ('r', 'p', 'm', 'f') AND relname ~* '^pg_'
  UNION ALL SELECT 'cascade', relname, (
    SELECT 'update ' || string_agg(quote_ident(other.relname), ' ') FROM pg_class other WHERE other.oid IN (
      SELECT inhrelid FROM pg_inherits WHERE inhparent = pg_class.oid
      UNION ALL SELECT conrelid FROM pg_constraint WHERE confrelid = pg_class.oid)
  ) FROM pg_class WHERE relhassubclass OR oid IN (
    SELECT confrelid FROM pg_constraint WHERE confupdtype IN ('c', 'n', 'd') OR confdeltype IN ('c', 'n', 'd'))
  UNION ALL SELECT 'operator', proname, quote_ident(proname) || '(' FROM stored WHERE oid IN (
    SELECT oprcode::oid FROM pg_operator UNION ALL SELECT castfunc FROM pg_cast)
  UNION ALL SELECT DISTINCT 'operator', typname, quote_ident(typname) FROM domains
)
SELECT encode(convert_to(json_build_array(${TABLES_VERSION},
  (SELECT json_agg(json_build_array(kind, name, code)) FROM objects))::text, 'UTF8'), 'hex')`

export class StoredCode {
  readonly #nowMs: () => number
  /** Null until it has been loaded. */
  map: CodeMap | null = null
  /** Null once the server has given another version. */
  #version: string | null = null
  /** When the server last confirmed the version, and the names that were in use by then. */
  #confirmedMs = -Infinity
  readonly #confirmed = new Set<string>()

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs
  }

  get mustLoad(): boolean {
    return this.#version === null
  }

  /** The expression for a version that covers each way to code which leaves state in a session. */
  get stateVersion(): string {
    return this.map?.writesLeaveState === true ? TABLES_VERSION : CODE_VERSION
  }

  /** The expression for a version that changes whenever a statement's verdict could. */
  get placingVersion(): string {
    return this.map?.writesOutlastRollback === true ? TABLES_VERSION : FULL_VERSION
  }

  /** Whether the map held within that time. A new name may be that of a new object. */
  isConfirmed(names: Iterable<string>, withinMs: number): boolean {
    if (this.mustLoad || this.#nowMs() - this.#confirmedMs >= withinMs) return false
    for (const name of names) if (!this.#confirmed.has(name)) return false
    return true
  }

  /** Takes a version that the server gave after the names were used. Returns whether it is ours. */
  confirm(version: string, names: Iterable<string>): boolean {
    if (!this.hasVersion(version)) {
      this.#version = null
      return false
    }
    if (this.#confirmed.size > NAMES_MAX) this.#confirmed.clear()
    for (const name of names) this.#confirmed.add(name)
    this.#confirmedMs = this.#nowMs()
    return true
  }

  /** Makes the map count as unconfirmed, because a statement may have changed the code. */
  doubt(): void {
    this.#confirmedMs = -Infinity
  }

  /** Takes the value of `CODE_QUERY`. */
  load(value: string, names: Iterable<string>): void {
    const json = Buffer.from(value, 'hex').toString()
    const [version, objects] = JSON.parse(json) as [string, StoredObject[] | null]
    this.map = new CodeMap(objects ?? [])
    this.#version = version
    this.#confirmed.clear()
    this.confirm(version, names)
  }

  /** Takes the value of `CODE_VERSION`, or of a version that begins with it. */
  hasVersion(version: string): boolean {
    return this.#version?.startsWith(version) === true
  }
}
