/** How DuckDB 1.5 spelt built-in types and numbers in the name of a column. */

/** Each spelling with the other names of its type. */
const ALIASES: Readonly<Record<string, string>> = {
  BIGINT: 'int8 int64 long oid',
  BIT: 'bitstring',
  BOOLEAN: 'bool logical',
  DECIMAL: 'dec numeric',
  FLOAT: 'float4 real',
  INTEGER: 'int int4 int32 integral signed',
  INTERVAL: '',
  SMALLINT: 'int2 int16 short',
  TIME: '',
  TIMESTAMP: 'datetime timestamp_us',
  VARCHAR: 'bpchar char nvarchar string text',
  '"BIGNUM"': 'varint',
  '"BLOB"': 'binary bytea varbinary',
  '"DATE"': '',
  '"DOUBLE"': 'float8',
  '"ENUM"': '',
  '"GEOMETRY"': '',
  '"HUGEINT"': 'int128',
  '"TIME WITH TIME ZONE"': 'timetz',
  '"TIME_NS"': '',
  '"TIMESTAMP WITH TIME ZONE"': 'timestamptz',
  '"TIMESTAMP_MS"': '',
  '"TIMESTAMP_NS"': '',
  '"TIMESTAMP_S"': '',
  '"TINYINT"': 'int1',
  '"UBIGINT"': 'uint64',
  '"UHUGEINT"': 'uint128',
  '"UINTEGER"': 'uint32',
  '"USMALLINT"': 'uint16',
  '"UTINYINT"': 'uint8',
  '"UUID"': 'guid',
  '"VARIANT"': '',
}

const SPELLINGS: ReadonlyMap<string, string> = new Map(
  Object.entries(ALIASES).flatMap(([spelling, aliases]) =>
    [spelling.replaceAll('"', '').toLowerCase(), ...aliases.split(' ')].map(
      (name) => [name, spelling] as const,
    ),
  ),
)

/** Bits of precision up to which `float(n)` is a FLOAT. */
const FLOAT_BITS_MAX = 24

/**
 * Spells a type, given its name in the syntax tree and its text in the statement. Returns null for
 * a type that both versions spell alike. `isWhole` means that the spelling includes the arguments.
 */
export function releasedType(
  name: string,
  written: string,
): { readonly text: string; readonly isWhole: boolean } | null {
  const text = SPELLINGS.get(name.toLowerCase())
  if (text === undefined) return null
  if (/^bit$/i.test(written)) return { text: 'BIT(1)', isWhole: true }
  if (/^char(acter)?$/i.test(written)) return { text: 'VARCHAR(1)', isWhole: true }
  const [, word = '', digits = ''] = /^(bit|float|timestamp)\s*\(\s*(\d+)/i.exec(written) ?? []
  if (word.toLowerCase() === 'float')
    return { text: Number(digits) > FLOAT_BITS_MAX ? '"DOUBLE"' : 'FLOAT', isWhole: true }
  if (word !== '' && !text.includes('ZONE'))
    return { text: `${word.toUpperCase()}(${digits})`, isWhole: true }
  return { text, isWhole: false }
}

const DECIMAL_DIGITS_MAX = 38

/** DuckDB 1.5 printed the value of a number, where 2.0 prints its text. */
export function releasedNumber(written: string): string {
  const text = written.replaceAll('_', '')
  const [, whole, fraction = ''] = /^-?(\d*)(?:\.(\d*))?$/.exec(text) ?? []
  const isExact =
    whole !== undefined &&
    (text.includes('.')
      ? whole.length + fraction.length <= DECIMAL_DIGITS_MAX
      : BigInt(whole) < 2n ** 128n)
  if (!isExact) return Number.isFinite(Number(text)) ? doubleText(Number(text)) : written
  const sign = Number(text) < 0 ? '-' : ''
  return sign + whole.replace(/^0+(?=\d)/, '') + (fraction === '' ? '' : `.${fraction}`)
}

function doubleText(value: number): string {
  const size = Math.abs(value)
  if (size >= 1e16 || (size > 0 && size < 1e-4))
    return value.toExponential().replace(/(?<=e[+-])(?=\d$)/, '0')
  return Number.isInteger(value) ? value.toFixed(1) : String(value)
}
