/**
 * Caches what a database's catalog says about the names in statements: which of them run code, and
 * what that code may leave in a session. A query whose names run no code cannot change its session,
 * so its connection passes to the next client without a question.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { HARMLESS_VOLATILE } from '../../../../engines/postgres/statements/statement-policy.ts'
import { hexJson, quote, readHexJson, textArray } from './session-state.ts'

/** Definitions that did not pass through this node are noticed after this time at the latest. */
const VALID_MS = 5_000
const NAMES_MAX = 10_000
/** Objects with a lower OID belong to PostgreSQL itself. */
const FIRST_USER_OID = 16_384
/** `set_config` is a built-in function with a fixed OID, which the stored tree of a view shows. */
const CALLS_SET_CONFIG = '%:funcid 2078 %'

// Patterns for function bodies in lower case, in the server's syntax.
const LOCAL_CONFIG = String.raw`\mset_config\s*\(([^()']|'[^']*'|\([^()]*\))*,\s*true\s*\)`
const NAMED_CONFIG = String.raw`\mset_config\s*\(\s*'([^']*)'(?:::text)?\s*,`
const NAMED_SET = String.raw`\mset\s+(?:session\s+)?([\w$"]+(?:\.[\w$"]+)+)\s*(?:=|to\M)`
const HIDDEN_SETTING = String.raw`\mset_config\s*\(|\mexecute\s+(format\s*\(\s*)?'set\s+(session\s+)?[\w.]*[%']`
const ANY_STATE = String.raw`\mset_config\M|advisory_lock|\mtemp(orary)?\s+(table|view|sequence)\M|\mwith\s+hold\M|(^|[;']|\m(begin|then|else|loop))\s*(listen\s|set\s+(?!local|constraints|transaction))`

/** What the catalog answers. The last two are null unless function bodies were searched. */
interface Answer {
  /** The names that run code. */
  readonly active: readonly string[] | null
  /** The names that run code only when their rows change. */
  readonly attached: readonly string[] | null
  readonly isSearched: boolean
  readonly settings: readonly string[] | null
  /** Names that may leave state, and whether that includes a setting whose name is computed. */
  readonly stateful: Readonly<Record<string, boolean>> | null
}

const shared = new WeakMap<object, StoredCode>()

/** Returns the cache of a database. `key` is an object that all its sessions share. */
export function storedCodeOf(key: object, clock: { nowMs(): number }): StoredCode {
  const code = shared.get(key) ?? new StoredCode(() => clock.nowMs())
  shared.set(key, code)
  return code
}

export class StoredCode {
  readonly #nowMs: () => number
  readonly #runsCode = new RecentMap<string, 'never' | 'on write' | 'always'>(NAMES_MAX)
  #stateful: ReadonlyMap<string, boolean> = new Map()
  #validUntilMs = -Infinity
  /** Settings that stored code sets by name. The server lists no setting of an application. */
  settingNames: readonly string[] = []

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Whether it is known that none of the names runs code. */
  areInert(names: ReadonlySet<string>, isWriting = false): boolean {
    if (this.#nowMs() >= this.#validUntilMs) return names.size === 0
    for (const name of names) {
      const when = this.#runsCode.get(name)
      if (when !== 'never' && (when !== 'on write' || isWriting)) return false
    }
    return true
  }

  /** Whether code behind the names may leave state. Null stands for all names. */
  leavesState(names: ReadonlySet<string> | null): boolean {
    return this.#effectsOf(names).length > 0
  }

  /** Whether code behind the names may change a setting whose name is computed. */
  hidesSetting(names: ReadonlySet<string> | null): boolean {
    return this.#effectsOf(names).includes(true)
  }

  #effectsOf(names: ReadonlySet<string> | null): boolean[] {
    if (names === null) return [...this.#stateful.values()]
    return [...names].flatMap((name) => this.#stateful.get(name.toLowerCase()) ?? [])
  }

  /** Call it after anything that may have defined code. */
  forget(): void {
    this.#validUntilMs = -Infinity
  }

  /** Returns the query for what is not known about the names, or null. `finish` takes its value. */
  lookUp(
    names: ReadonlySet<string>,
  ): { readonly sql: string; readonly finish: (value: string) => void } | null {
    const askedMs = this.#nowMs()
    const isExpired = askedMs >= this.#validUntilMs
    const unknown = [...names].filter((name) => isExpired || !this.#runsCode.has(name))
    if (unknown.length === 0 && !isExpired) return null
    return {
      sql: catalogQuery(unknown, isExpired),
      finish: (value) => {
        const { active, attached, isSearched, settings, stateful } = readHexJson(value) as Answer
        if (isExpired) {
          this.#runsCode.clear()
          this.#validUntilMs = askedMs + VALID_MS
        }
        for (const name of unknown) this.#runsCode.set(name, 'never')
        for (const name of attached ?? []) this.#runsCode.set(name, 'on write')
        for (const name of active ?? []) this.#runsCode.set(name, 'always')
        if (!isSearched) return
        this.settingNames = settings ?? []
        this.#stateful = new Map(Object.entries(stateful ?? {}))
      },
    }
  }
}

/**
 * Any function of a user counts as code: PostgreSQL lets a stable one call `set_config`, too.
 * Operators and casts have no name in the text, so one with such a function makes all names count.
 * A write may reach other tables through partitions and foreign keys, and so any trigger or rule.
 */
function catalogQuery(names: readonly string[], isExpired: boolean): string {
  const isStored = `p.oid >= ${FIRST_USER_OID} AND p.prolang NOT IN (SELECT oid FROM pg_catalog.pg_language WHERE lanname IN ('c', 'internal'))`
  // The planner overrates recursive queries, and would spend a second on compiling this one.
  return `SET LOCAL jit = off; WITH RECURSIVE active AS (
SELECT name FROM pg_catalog.unnest(${textArray(names)}) AS asked (name)
WHERE EXISTS (SELECT FROM pg_catalog.pg_proc p WHERE proname = name::pg_catalog.name AND (${isStored} OR p.oid >= ${FIRST_USER_OID} AND prokind = 'a' OR provolatile = 'v' AND name <> ALL (${textArray(HARMLESS_VOLATILE)})))
OR EXISTS (SELECT FROM pg_catalog.pg_class WHERE relname = name::pg_catalog.name AND oid >= ${FIRST_USER_OID} AND (relkind IN ('v', 'f') OR relrowsecurity))
OR EXISTS (SELECT FROM pg_catalog.pg_type WHERE typname = name::pg_catalog.name AND oid >= ${FIRST_USER_OID} AND typtype = 'd')
OR EXISTS (SELECT FROM pg_catalog.pg_proc p WHERE ${isStored} AND p.oid IN (SELECT oprcode::pg_catalog.oid FROM pg_catalog.pg_operator WHERE oid >= ${FIRST_USER_OID} UNION ALL SELECT castfunc FROM pg_catalog.pg_cast))
), hooked (relation) AS (
SELECT tgrelid FROM pg_catalog.pg_trigger WHERE NOT tgisinternal UNION ALL SELECT ev_class FROM pg_catalog.pg_rewrite WHERE oid >= ${FIRST_USER_OID} AND ev_type <> '1'
), attached AS (
SELECT name FROM pg_catalog.unnest(${textArray(names)}) AS asked (name) JOIN pg_catalog.pg_class c ON relname = name::pg_catalog.name
WHERE c.oid IN (SELECT relation FROM hooked)
OR EXISTS (SELECT FROM hooked) AND (relhassubclass OR c.oid IN (SELECT confrelid FROM pg_catalog.pg_constraint WHERE confupdtype IN ('c', 'n', 'd') OR confdeltype IN ('c', 'n', 'd')))
OR EXISTS (SELECT FROM pg_catalog.pg_depend JOIN pg_catalog.pg_proc p ON p.oid = refobjid WHERE refclassid = 'pg_catalog.pg_proc'::pg_catalog.regclass AND ${isStored} AND classid = ANY ('{pg_catalog.pg_attrdef,pg_catalog.pg_constraint,pg_catalog.pg_class,pg_catalog.pg_type}'::pg_catalog.regclass[]))
), search AS (SELECT ${isExpired} OR EXISTS (SELECT FROM active) OR EXISTS (SELECT FROM attached) AS is_needed
), sources (name, body) AS (
SELECT proname, CASE WHEN prosrc = '' THEN pg_catalog.pg_get_functiondef(p.oid) ELSE prosrc END FROM pg_catalog.pg_proc p WHERE ${isStored}
UNION ALL SELECT relname, pg_catalog.pg_get_ruledef(r.oid) FROM pg_catalog.pg_rewrite r JOIN pg_catalog.pg_class c ON c.oid = ev_class WHERE r.oid >= ${FIRST_USER_OID} AND ev_action::pg_catalog.text LIKE '${CALLS_SET_CONFIG}'
), bodies AS (
SELECT pg_catalog.lower(name) AS name, pg_catalog.regexp_replace(pg_catalog.lower(body), ${quote(LOCAL_CONFIG)}, '', 'g') AS body FROM sources WHERE (SELECT is_needed FROM search)
), callers (name, words) AS MATERIALIZED (
SELECT name, pg_catalog.regexp_split_to_array(body, ${quote(String.raw`\W+`)}) FROM bodies
UNION ALL SELECT pg_catalog.lower(relname), pg_catalog.regexp_split_to_array(pg_catalog.lower(definition), ${quote(String.raw`\W+`)}) FROM (
SELECT tgrelid, pg_catalog.pg_get_triggerdef(oid) FROM pg_catalog.pg_trigger WHERE NOT tgisinternal
UNION ALL SELECT ev_class, pg_catalog.pg_get_ruledef(oid) FROM pg_catalog.pg_rewrite WHERE oid >= ${FIRST_USER_OID}
) AS defined (relation, definition) JOIN pg_catalog.pg_class c ON c.oid = relation
), stateful (name, hides) AS (
SELECT name, pg_catalog.regexp_replace(body, ${quote(NAMED_CONFIG)}, '', 'g') ~ ${quote(HIDDEN_SETTING)} FROM bodies WHERE body ~ ${quote(ANY_STATE)}
UNION SELECT callers.name, hides FROM stateful JOIN callers ON stateful.name = ANY (words)
) SELECT ${hexJson(`
'active', (SELECT pg_catalog.json_agg(name) FROM active),
'attached', (SELECT pg_catalog.json_agg(name) FROM attached),
'isSearched', (SELECT is_needed FROM search),
'settings', (SELECT pg_catalog.json_agg(DISTINCT name) FROM (SELECT pg_catalog.replace(COALESCE(found[1], found[2]), '"', '') AS name FROM bodies, pg_catalog.regexp_matches(body, ${quote(`${NAMED_CONFIG}|${NAMED_SET}`)}, 'g') AS found) AS named WHERE name LIKE '%.%'),
'stateful', CASE WHEN EXISTS (SELECT FROM bodies WHERE body ~ ${quote(ANY_STATE)}) THEN (SELECT pg_catalog.json_object_agg(name, hides) FROM (SELECT name, pg_catalog.bool_or(hides) AS hides FROM stateful GROUP BY name) AS merged) END`)}`
}
