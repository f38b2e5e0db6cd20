/**
 * PostgreSQL's functions about the catalogue, as macros. Their subqueries name no column that a
 * client may pass, because DuckDB would take the inner one.
 */
import type { OwnStatement } from '../../engines/duckdb/memory-content.ts'
import { sqlString } from '../../sql/quoting.ts'

const namesTable = (position: string): string => `CREATE OR REPLACE TABLE object_names AS
  SELECT 'relation' AS object_kind, c.oid AS object_id, n.nspname || '.' || c.relname AS object_path, c.relname AS object_name,
    coalesce(${position} = min(${position}) OVER (PARTITION BY c.relname), false) AS object_is_visible,
    CASE WHEN object_is_visible THEN quote_ident(c.relname) ELSE quote_ident(n.nspname) || '.' || quote_ident(c.relname) END AS object_shown
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  UNION ALL SELECT 'schema', oid, nspname, nspname, true, quote_ident(nspname) FROM pg_namespace
  UNION ALL SELECT 'function', oid, 'pg_catalog.' || proname, proname, true, proname FROM pg_proc
  UNION ALL SELECT 'role', oid, rolname, rolname, true, quote_ident(rolname) FROM pg_authid
  UNION ALL SELECT 'type', t.oid, n.nspname || '.' || t.typname, t.typname, ${position} IS NOT NULL, s.type_shown FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace JOIN type_names s ON s.type_id = t.oid
  UNION ALL SELECT 'type', type_id, type_shown, type_shown, true, type_shown FROM type_names WHERE type_shown NOT IN (SELECT typname FROM pg_type)`

/** Kinds of objects, as errors about missing objects name them. */
const KINDS: Readonly<Record<string, string>> = {
  relation: 'relation',
  type: 'type',
  schema: 'schema',
  function: 'function',
  role: 'role',
}

const DEFINITION =
  '(SELECT any_value(object_definition) FROM object_definitions WHERE object_id = x)'
const BYTES =
  'coalesce((SELECT any_value(object_bytes) FROM object_definitions WHERE object_id = relation_id(x)), 0)::BIGINT'
const TRUE_FUNCTIONS = [
  'has_table_privilege',
  'has_any_column_privilege',
  'has_schema_privilege',
  'has_database_privilege',
  'has_sequence_privilege',
  'has_function_privilege',
  'has_language_privilege',
  'has_tablespace_privilege',
  'has_type_privilege',
  'pg_has_role',
]
const VISIBILITY_FUNCTIONS = [
  'pg_function_is_visible',
  'pg_operator_is_visible',
  'pg_opclass_is_visible',
  'pg_collation_is_visible',
  'pg_ts_config_is_visible',
  'pg_ts_dict_is_visible',
  'pg_ts_parser_is_visible',
  'pg_ts_template_is_visible',
  'pg_opfamily_is_visible',
  'pg_conversion_is_visible',
  'pg_statistics_obj_is_visible',
  'pg_relation_is_publishable',
]
const NULL_FUNCTIONS = [
  'pg_get_triggerdef',
  'pg_get_ruledef',
  'pg_get_partkeydef',
  'pg_get_functiondef',
  'pg_get_function_result',
  'pg_get_function_arguments',
  'pg_get_function_identity_arguments',
  'pg_get_function_sqlbody',
  'pg_get_statisticsobjdef',
  'pg_get_statisticsobjdef_columns',
  'pg_stat_get_numscans',
  'pg_describe_object',
  'pg_identify_object',
]

/** Maps a function's name to its overloads, each an argument list and a body. */
const FUNCTIONS: Readonly<Record<string, ReadonlyArray<readonly [string, string]>>> = {
  format_type: [
    [
      'x, modifier',
      `(SELECT any_value(CASE WHEN modifier IS NULL OR modifier < 0 THEN type_shown
        WHEN type_base IN ('numeric') THEN replace(type_shown, type_base, printf('numeric(%d,%d)', (modifier::BIGINT - 4) >> 16, (modifier::BIGINT - 4) & 65535))
        WHEN type_base IN ('character varying', 'character') THEN replace(type_shown, type_base, type_base || '(' || (modifier - 4) || ')')
        WHEN type_base LIKE 'time%' THEN regexp_replace(type_shown, ' ', '(' || modifier || ') ')
        ELSE type_shown END) FROM type_names WHERE type_id = x)`,
    ],
  ],
  pg_get_serial_sequence: [
    [
      'x, column_',
      // A macro repeats its argument, and SQLAlchemy's is a subquery that is costly to plan.
      `(SELECT any_value(object_definition) FROM object_definitions, (SELECT x AS object_owner) WHERE object_columns = [relation_id(object_owner)::VARCHAR, column_::VARCHAR])`,
    ],
  ],
  pg_get_userbyid: [['x', 'role_name(x)']],
  pg_get_expr: [
    ['expression, relation', 'expression'],
    ['expression, relation, pretty', 'expression'],
  ],
  pg_get_constraintdef: [
    ['x', DEFINITION],
    ['x, pretty', DEFINITION],
  ],
  pg_get_viewdef: [
    ['x', DEFINITION.replace('= x', '= relation_id(x)')],
    ['x, pretty', DEFINITION.replace('= x', '= relation_id(x)')],
  ],
  pg_get_indexdef: [
    ['x', DEFINITION],
    [
      'x, place, pretty',
      `CASE WHEN place > 0 THEN (SELECT any_value(object_columns[place]) FROM object_definitions WHERE object_id = x)
        WHEN pretty THEN replace(${DEFINITION}, ' ON public.', ' ON ') ELSE ${DEFINITION} END`,
    ],
  ],
  obj_description: [
    ['x', description('x', '0')],
    ['x, catalog', description('x', '0')],
  ],
  shobj_description: [['x, catalog', 'NULL::VARCHAR']],
  col_description: [['x, place', description('x', 'place')]],
  pg_table_is_visible: [
    [
      'x',
      "(SELECT coalesce(bool_or(object_is_visible), false) FROM object_names WHERE object_kind = 'relation' AND object_id = x)",
    ],
  ],
  pg_type_is_visible: [
    [
      'x',
      "(SELECT bool_and(object_is_visible) FROM object_names WHERE object_kind = 'type' AND object_id = x)",
    ],
  ],
  pg_encoding_to_char: [['x', "CASE x WHEN 6 THEN 'UTF8' WHEN 0 THEN 'SQL_ASCII' ELSE '' END"]],
  pg_char_to_encoding: [['x', "CASE upper(x) WHEN 'UTF8' THEN 6 ELSE -1 END"]],
  getdatabaseencoding: [['', "'UTF8'"]],
  parse_ident: [['x', `string_split(replace(x, '"', ''), '.')`]],
  array_remove: [['items, x', 'list_filter(items, lambda item: item IS DISTINCT FROM x)']],
  pg_table_size: [['x', BYTES]],
  pg_relation_size: [
    ['x', BYTES],
    ['x, fork', BYTES],
  ],
  pg_total_relation_size: [['x', BYTES]],
  pg_indexes_size: [['x', '0::BIGINT']],
  pg_database_size: [
    ['x', '(SELECT coalesce(sum(object_bytes), 0)::BIGINT FROM object_definitions)'],
  ],
  pg_size_pretty: [
    [
      'bytes',
      `CASE WHEN abs(bytes) < 10240 THEN bytes::BIGINT || ' bytes' WHEN abs(bytes) < 10485760 THEN round(bytes / 1024.0)::BIGINT || ' kB'
        WHEN abs(bytes) < 10737418240 THEN round(bytes / 1048576.0)::BIGINT || ' MB' ELSE round(bytes / 1073741824.0)::BIGINT || ' GB' END`,
    ],
  ],
  pg_partition_ancestors: [['x', '[x::UINTEGER]']],
  _pg_expandarray: [['items', "list_transform(items, lambda item, i: {'x': item, 'n': i})"]],
  pg_tablespace_location: [['x', "''"]],
  array_lower: [['items, dimension', 'CASE WHEN len(items) > 0 THEN 1 END']],
  array_upper: [['items, dimension', 'nullif(len(items), 0)']],
  vector_text: [['items', "array_to_string(items, ' ')"]],
  current_setting: [
    [
      'setting_name',
      setting("error('unrecognized configuration parameter \"' || setting_name || '\"')"),
    ],
    ['setting_name, missing_ok', setting('NULL')],
  ],
  // The session has released its locks by the time that it asks for this result.
  pg_advisory_unlock_all: [['', "''"]],
  // The session answers the calls that take effect. stand-ins.ts warns of the others.
  set_config: [['setting_name, new_value, is_local', 'new_value']],
  to_regclass: [['x', objectId('relation', 'x')]],
  to_regtype: [['x', objectId('type', 'x')]],
  to_regnamespace: [['x', objectId('schema', 'x')]],
  quote_literal: [['x', `'''' || replace(x::VARCHAR, '''', '''''') || ''''`]],
  pg_postmaster_start_time: [['', 'now()']],
  pg_conf_load_time: [['', 'now()']],
}

/** PostgreSQL's functions that the catalogue has macros for. stand-ins.ts classifies each. */
export const MACRO_NAMES: readonly string[] = [
  ...Object.keys(FUNCTIONS),
  ...TRUE_FUNCTIONS,
  ...VISIBILITY_FUNCTIONS,
  ...NULL_FUNCTIONS,
  'pg_get_keywords',
]

/** Functions that only the catalogue answers. */
export const CATALOG_FUNCTIONS: ReadonlySet<string> = new Set(
  MACRO_NAMES.filter((name) => !/^(?:array_|vector_|quote_)/.test(name)),
)

function description(id: string, column: string): string {
  return `(SELECT any_value(description) FROM pg_description WHERE objoid = ${id} AND objsubid = ${column})`
}

function setting(missing: string): string {
  return `coalesce((SELECT any_value(s.setting) FROM pg_settings s WHERE lower(s.name) = lower(setting_name)), ${missing})`
}

function objectId(kind: string, value: string): string {
  // A name may begin with its database, and that of a function may end with its arguments.
  const rest = kind === 'relation' ? '^[^.]+\\.([^.]+\\.[^.]+)$' : '^([^(]*)\\(.*$'
  const name = `regexp_replace(lower(replace(${value}::VARCHAR, '"', '')), '${rest}', '\\1')`
  return `(SELECT min(object_id) FROM object_names WHERE object_kind = '${kind}' AND (lower(object_path) = ${name} OR (lower(object_name) = ${name} AND object_is_visible)))`
}

function macro(name: string, variants: ReadonlyArray<readonly [string, string]>): OwnStatement {
  const bodies = variants.map(([parameters, body]) => `(${parameters}) AS ${body}`)
  return { sql: `CREATE MACRO ${name}${bodies.join(', ')}` }
}

function constants(names: readonly string[], value: string): OwnStatement[] {
  return names.map((name) =>
    macro(name, [
      ['a', value],
      ['a, b', value],
      ['a, b, c', value],
      ['a, b, c, d', value],
    ]),
  )
}

/** Lists the names of all objects, and whether the search path finds each without its schema. */
export function namesStatement(path: readonly string[]): OwnStatement {
  const schemas = [
    'pg_catalog',
    ...path.flatMap((name) => (name === 'public' ? ['main', name] : name)),
  ]
  return { sql: namesTable(`list_position([${schemas.map(sqlString).join(', ')}], n.nspname)`) }
}

export function functionStatements(path: readonly string[]): OwnStatement[] {
  return [
    macro('quote_ident', [
      [
        'x',
        `CASE WHEN regexp_full_match(x::VARCHAR, '[a-z_][a-z0-9_$]*') THEN x::VARCHAR ELSE '"' || replace(x::VARCHAR, '"', '""') || '"' END`,
      ],
    ]),
    namesStatement(path),
    ...Object.entries(KINDS).flatMap(([kind, shown]) => [
      macro(`${kind}_name`, [
        [
          'x',
          `CASE WHEN x = 0 THEN '-' ELSE coalesce((SELECT min(object_shown) FROM object_names WHERE object_kind = '${kind}' AND object_id = x), x::VARCHAR) END`,
        ],
      ]),
      macro(`${kind}_id`, [
        [
          'x',
          `CASE WHEN x IS NULL THEN NULL ELSE coalesce(try_cast(x AS UINTEGER), ${objectId(kind, 'x')}, error('${shown} "' || x || '" does not exist')::UINTEGER) END`,
        ],
      ]),
    ]),
    ...Object.entries(FUNCTIONS).map(([name, variants]) => macro(name, variants)),
    ...constants([...TRUE_FUNCTIONS, ...VISIBILITY_FUNCTIONS], 'true'),
    ...constants(NULL_FUNCTIONS, 'NULL::VARCHAR'),
    {
      sql: "CREATE MACRO pg_get_keywords() AS TABLE SELECT keyword_name AS word, CASE keyword_category WHEN 'reserved' THEN 'R' WHEN 'unreserved' THEN 'U' WHEN 'type_function' THEN 'T' ELSE 'C' END AS catcode FROM duckdb_keywords()",
    },
  ]
}
