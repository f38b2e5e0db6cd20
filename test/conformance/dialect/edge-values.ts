/** Values at the edges of each type that the port offers, in PostgreSQL's input forms. */
export interface Domain {
  /** The type of a column, and of a constant. */
  readonly type: string
  /** Ordinary values come first. */
  readonly values: ReadonlyArray<string | null>
}

export const CREATE_ENUM = "CREATE TYPE mood AS ENUM ('low', 'medium', 'high')"

function domain(type: string, values: string): Domain {
  const [first = '', ...others] = values.split(' | ')
  return { type, values: [first, null, ...others] }
}

const MOMENTS =
  '2024-01-31 10:30:45.678 | 2024-03-10 02:30:00 | 2024-11-03 01:30:00 | 2021-01-03 00:00:00 | 1969-12-31 23:59:59.5 | 2000-12-31 23:59:59.999999 | 0044-03-15 12:00:00 BC | 9999-06-07 08:09:10 | infinity | -infinity'
const DOCUMENTS = String.raw`{"a": 1, "b": {"c": [1, 2]}, "n": null} | [1, "a", null, [2]] | {} | [] | "a" | 1.50 | null | true | {"é": "\"\n", "a.b": 2, "1": 3, "": 4} | ["a"] | {"a":1}`

/** Domains by the name that `pg_type` has for their type. */
export const TYPES = {
  bool: domain('boolean', 'true | false'),
  int2: domain('smallint', '7 | 2 | 0 | -3 | 1 | -1 | 32767 | -32768'),
  int4: domain('integer', '7 | 2 | 0 | -3 | 1 | -1 | 33 | 2024 | 2147483647 | -2147483648'),
  int8: domain(
    'bigint',
    '7 | 2 | 0 | -3 | -1 | 9007199254740993 | 9223372036854775807 | -9223372036854775808',
  ),
  numeric: domain(
    'numeric(20,6)',
    '2.5 | -3.5 | 0 | 1 | 0.000001 | -0.5 | 1234.567891 | 99999999999999.999999',
  ),
  float4: domain('real', '2.5 | -3.5 | 0 | 0.1 | 1 | 16777216 | 1e-30 | 3e38 | Infinity | NaN'),
  float8: domain(
    'double precision',
    '2.5 | -3.5 | 0 | 0.1 | 1 | -0.5 | 1e15 | 1e-300 | 1e308 | Infinity | -Infinity | NaN',
  ),
  text: domain(
    'text',
    'abc | b |  |  a B  | a,b,,c | 12 | Äßİǆ😀e\u0301 | a_%\\b | it\'s\n"x"\t | {a} | t | 1.5',
  ),
  bytea: domain('bytea', String.raw`abc | \x | \x00ff5c27 | \x62`),
  date: domain(
    'date',
    '2024-01-31 | 2024-02-29 | 2024-03-10 | 2021-01-03 | 1969-12-31 | 2000-12-31 | 0044-03-15 BC | 9999-06-07 | infinity | -infinity',
  ),
  time: domain('time', '10:30:45.678 | 00:00:00 | 23:59:59.999999 | 24:00:00'),
  timetz: domain('timetz', '10:30:45.678+02 | 08:30:45.678+00 | 00:00:00-05:30 | 23:59:59+14'),
  timestamp: domain('timestamp', MOMENTS),
  timestamptz: domain('timestamptz', MOMENTS),
  interval: domain(
    'interval',
    '1 day | 36 hours | 0 | 1 mon | 30 days | -1 year -2 mons +3 days -04:05:06.789 | 00:00:00.000001 | -90 minutes | 1234 years',
  ),
  uuid: domain(
    'uuid',
    'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11 | 00000000-0000-0000-0000-000000000000 | ffffffff-ffff-ffff-ffff-ffffffffffff',
  ),
  json: domain('json', DOCUMENTS),
  jsonb: domain('jsonb', DOCUMENTS),
  varbit: domain('bit varying', '101 | 0 | 011 | 111100001'),
  mood: domain('mood', 'medium | low | high'),
  _int4: domain('integer[]', '{1,2,7} | {} | {7,NULL} | {NULL} | {2,2} | {-3}'),
  _text: domain('text[]', '{abc,b} | {} | {b,NULL} | {"","a b","NULL","é\\""} | {a} | {b,c}'),
} as const satisfies Record<string, Domain>

/** Domains of arguments that are constants, or whose large values would fill the memory. */
export const ARGUMENTS = {
  small: domain('integer', '7 | 2 | 0 | -3 | 1 | -1 | 20'),
  field: domain(
    'text',
    'year | month | day | hour | minute | second | epoch | dow | isodow | doy | week | isoyear | quarter | decade | century | millennium | milliseconds | microseconds | julian | timezone | timezone_hour | timezone_minute',
  ),
  zone: domain('text', 'UTC | Europe/Berlin | Asia/Kolkata | EST | CET | +02 | UTC+3'),
  month: domain('integer', '2'),
  letter: domain('text', 'i'),
  day: domain('date', '2024-01-31 | 2024-04-02'),
  step: domain('interval', '1 mon | 7 days | -300 hours'),
  fraction: domain('double precision', '0.5 | 0 | 0.3 | 1'),
  key: domain('text', 'b | 1 |  | n'),
  few: domain('integer', '7 | 2 | -1'),
  written: domain('text', '2024-03-10 | 2024-1-2 | 69-01-02 | Mar 05, 69 | 10:30:45.5'),
  template: domain('text', '%s | %L%% | %1$s %1$L | %I | %5s'),
  encoding: domain('text', 'hex | base64 | escape'),
  flags: domain('text', 'g | i |  | n'),
  like: domain('text', String.raw`a% | _b_ |  | % | a\_\%% | %\\% | ä% | %B% | %😀__`),
  regexp: domain('text', String.raw`b | ^a.*c$ |  | (a)(x)? | \w+ | \s | [[:upper:]] | a|abc | x*`),
  amount: domain('text', '9,999.99 | FM990.0% | 000S | RN'),
  format: domain(
    'text',
    'YYYY-MM-DD | HH24:MI:SS.US | HH12 AM | Mon DD, YY | Month Day | FMDD FMMonth | DDD IW Q | MS TZ | 999.99 | %s',
  ),
} as const satisfies Record<string, Domain>

export const DOMAINS = { ...TYPES, ...ARGUMENTS }
export type TypeName = keyof typeof TYPES
export type DomainName = keyof typeof DOMAINS

export function quoted(value: string | null): string {
  return value === null ? 'NULL' : `'${value.replaceAll("'", "''")}'`
}

/** Writes a value as programs do: texts and most numbers without a cast. */
export function constantOf({ type }: Domain, value: string | null): string {
  if (value !== null && type === 'text') return quoted(value)
  const isPlain = type === 'integer' || (type.startsWith('numeric') && value?.includes('.'))
  return value !== null && isPlain === true ? `(${value})` : `CAST(${quoted(value)} AS ${type})`
}
