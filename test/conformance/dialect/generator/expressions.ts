/** Generates expressions of a given type over the columns of the table `t`. */
import type { Chance } from '../../differential/chance.ts'
import { constantOf, quoted, TYPES } from '../edge-values.ts'

/** The type of each column of `t`. */
export const COLUMNS = {
  ok: 'bool',
  i: 'int4',
  b: 'int8',
  n: 'numeric',
  f: 'float8',
  s: 'text',
  bin: 'bytea',
  d: 'date',
  ts: 'timestamp',
  tz: 'timestamptz',
  iv: 'interval',
  j: 'jsonb',
  a: '_int4',
  m: 'mood',
} as const
export type Column = keyof typeof COLUMNS
export const COLUMN_NAMES = Object.keys(COLUMNS) as Column[]

/**
 * Forms by the column whose type they have, separated by semicolons. `<i>` stands for an expression
 * of the type of `i`, and `<x>` for any one type throughout the form. `«a¦b»` is a choice.
 */
const FORMS: Readonly<Record<Column, string>> = {
  ok: String.raw`<x> «=¦<>¦<¦>=» <x>; <i> «=¦<» <n>; <n> «=¦>» <f>; <b> «=¦<» <f>; <d> «=¦<» <tz>;
    <ok> «AND¦OR» <ok>; NOT <ok>; <x> IS «NOT ¦»NULL; <x> IS «NOT ¦»DISTINCT FROM <x>;
    <ok> IS «NOT TRUE¦FALSE¦UNKNOWN»; <x> «NOT ¦»BETWEEN <x> AND <x>; <x> «NOT ¦»IN (<x>, <x>);
    <s> «NOT ¦»«LIKE¦ILIKE» «'a%'¦'%\_%'¦'_'¦'%B%'¦'%\\%'»; <s> «~¦~*¦!~» «'^a'¦'\w\s'¦'b|c$'»;
    <s> SIMILAR TO «'a%'¦'(a|b)_*'»; <i> «=¦<>¦<» «ANY¦ALL» (<a>); <a> «@>¦<@¦&&» <a>;
    (<i>, <s>) «=¦<>¦<¦>=» (<i>, <s>); <i> «NOT ¦»IN (SELECT k FROM u); starts_with(<s>, <s>);
    EXISTS (SELECT 1 FROM u WHERE u.k = <i>); <i> > «ALL¦ANY» (SELECT k FROM u); <i>::boolean`,
  i: `<i> «+¦-¦*¦/¦%¦&¦|¦#» <i>; - <i>; abs(<i>); «length¦octet_length¦ascii»(<s>); <d> - <d>;
    strpos(<s>, <s>); «<n>¦<f>¦<b>¦<ok>»::integer; cardinality(<a>); array_length(<a>, 1);
    (<a>)[«1¦2¦0¦-1¦<i>»]; array_position(<a>, <i>); mod(<i>, <i>); (SELECT max(k) FROM u);
    length(<bin>); <i> «<<¦>>» 2`,
  b: `<b> «+¦-¦*¦/¦%» «<b>¦<i>»; «<i>¦<n>¦<f>»::bigint; abs(<b>);
    (SELECT «count(*)¦sum(k)» FROM u WHERE u.k < <i>)`,
  n: `<n> «+¦-¦*¦%» «<n>¦<i>¦<b>»; «round¦trunc»(<n>«¦, 2¦, -1»); «abs¦ceil¦floor¦sign»(<n>);
    round(<n> / «<n>¦<i>», 2); «<i>¦<b>¦<f>¦<n>»::numeric«¦(12,2)»; - <n>;
    extract(«year¦month¦dow¦second¦epoch¦week¦hour» FROM «<ts>¦<tz>¦<d>¦<iv>»)`,
  f: `<f> «*¦/» «<f>¦<i>¦<n>»; <f> + <f>; «abs¦round¦ceil¦floor¦trunc¦sqrt¦sign»(<f>); - <f>;
    «<i>¦<b>¦<n>»::float8; date_part(«'day'¦'epoch'¦'second'», «<ts>¦<iv>»); <i> ^ 2`,
  s: String.raw`<s> || «<s>¦<x>»; «upper¦lower¦trim¦ltrim¦reverse¦md5»(<s>); <x>::text;
    «left¦right¦substr»(<s>, <i>); substring(<s> FROM <i> FOR «2¦<i>»); concat(<x>, <s>);
    «replace¦translate»(<s>, <s>, <s>); «lpad¦rpad»(<s>, «5¦1¦-1»«¦, <s>»); <s>::varchar(2);
    concat_ws(<s>, <x>, <x>); split_part(<s>, <s>, «1¦2¦-1»); <j> ->> «'a'¦'n'¦0¦-1»;
    array_to_string(<a>, <s>); encode(<bin>, «'hex'¦'base64'»); format('%s-%L', <x>, <s>);
    to_char(«<ts>¦<tz>¦<d>», «'YYYY-MM-DD'¦'HH24:MI:SS'»); trim(BOTH <s> FROM <s>);
    regexp_replace(<s>, «'[ab]'¦'\s+'¦'(.)$'», «''¦'<\1>'»«¦, 'g'»)`,
  bin: `<bin> || <bin>; sha256(<bin>); decode(md5(<s>), 'hex')`,
  d: `<d> «+¦-» «1¦30¦400»; «<ts>¦<tz>»::date; make_date(«2024¦-44», 2, 28)`,
  ts: `«<ts>¦<d>» «+¦-» <iv>; date_trunc(«'day'¦'week'¦'month'¦'hour'», <ts>); «<d>¦<tz>»::timestamp;
    <tz> AT TIME ZONE «'UTC'¦'Europe/Berlin'»`,
  tz: `<tz> «+¦-» <iv>; date_trunc(«'day'¦'year'¦'hour'», «<tz>¦<d>»); «<d>¦<ts>»::timestamptz;
    <ts> AT TIME ZONE «'UTC'¦'America/New_York'»`,
  iv: `<iv> «+¦-» <iv>; - <iv>; <iv> «*¦/» «2¦-3¦1.5»; <ts> - <ts>; <tz> - <tz>; age(<ts>, <ts>)`,
  j: `<j> -> «'a'¦'b'¦'n'¦1»; to_jsonb(<x>); jsonb_build_object('k', <x>); jsonb_build_array(<x>, <s>)`,
  a: `ARRAY[<i>, <i>]; <a> || «<a>¦<i>»; array_append(<a>, <i>); (<a>)[«1:2¦2:¦0:1¦:1»];
    ARRAY(SELECT k FROM u WHERE k > <i> ORDER BY k)`,
  m: `<m>::text::mood`,
}
/** Forms of any type. Here `<x>` is that type. */
const GENERIC = `CASE WHEN <ok> THEN <x> «ELSE <x> ¦»END; «coalesce¦nullif»(<x>, <x>);
  CASE <i> WHEN <i> THEN <x> ELSE <x> END`
/** Types in which equal values look the same, so that it is no matter which one is taken. */
export const SORTABLE = COLUMN_NAMES.filter((name) => !['iv', 'j', 'f'].includes(name))

export class Expressions {
  readonly #chance: Chance

  constructor(chance: Chance) {
    this.#chance = chance
  }

  /** Returns an edge value for a column. Ordinary values are more likely. */
  value(column: Column): string | null {
    const { values } = TYPES[COLUMNS[column]]
    const last = this.#chance.between(this.#chance.oneIn(4) ? values.length : 3, values.length) - 1
    return values[this.#chance.between(0, last)] ?? null
  }

  of(column: Column, depth: number): string {
    const chance = this.#chance
    if (depth <= 0 || chance.oneIn(5))
      return chance.oneIn(3)
        ? constantOf(TYPES[COLUMNS[column]], this.value(column))
        : `t.${column}`
    if (chance.oneIn(6)) {
      const extreme = SORTABLE.includes(column) ? '; «least¦greatest»(<x>, <x>)' : ''
      return `(${this.fill(GENERIC + extreme, depth - 1, column)})`
    }
    return `(${this.fill(FORMS[column], depth - 1)})`
  }

  /**
   * Picks one of the forms, and fills it with expressions of at most this depth. `<X>` is the name
   * of the column for `<x>`, `<T>` its type, and `<v>` a string with a value for it.
   */
  fill(forms: string, depth: number, any = this.#chance.pick(COLUMN_NAMES)): string {
    const chance = this.#chance
    return chance
      .pick(forms.split(/;\s+/))
      .replaceAll(/\n\s*/g, ' ')
      .replaceAll(/«(.*?)»/g, (_, choices: string) => chance.pick(choices.split('¦')))
      .replaceAll(/<(\w+)>/g, (_, name: string) => {
        if (name === 'X') return any
        if (name === 'T') return TYPES[COLUMNS[any]].type
        if (name === 'v') return quoted(this.value(any))
        return this.of(name === 'x' ? any : (name as Column), depth)
      })
  }
}
