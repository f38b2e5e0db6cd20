/** Ways to write statements about a setting `reedbase.…`, all of which PostgreSQL accepts. */

/** Names for SET, RESET and SHOW. Each begins with what parts it from the keyword. */
export function nameSpellings(short: string): string[] {
  return [
    ` reedbase.${short}`,
    ` "reedbase.${short}"`,
    `"reedbase"."${short}"`,
    ` reedbase . ${short}`,
    ` "REEDBASE.${short.toUpperCase()}"`,
    `/* a */ReedBase/* b /* c */ */.-- d\n${short}`,
    ` reedbase -- a, b\n.${short}`,
    ` U&"r\\0065edbase\\+00002e${short}"`,
    ` u&"r!0065edbase" /* a */ UESCAPE '!'.U&"${short}"`,
  ]
}

export function stringSpellings(text: string): string[] {
  const [hex, rest] = [text.charCodeAt(0).toString(16), text.slice(1)]
  return [
    `'${text}'`,
    `E'\\x${hex}${rest}'`,
    `e'\\U000000${hex}${rest}'`,
    `U&'\\00${hex}${rest}'`,
    `U&'#00${hex}${rest}' UESCAPE '#'`,
    `$a$${text}$a$`,
    `'${text[0]}'\n'${rest}'`,
    `'${text[0]}' -- a, 'b'\n '${rest}'`,
  ]
}

/** Statements that give the setting this value, each with its parameters. */
export function setSpellings(
  short: string,
  value: string,
  isLocal: boolean,
): Array<[sql: string, ...values: string[]]> {
  const [name, set] = [`reedbase.${short}`, isLocal ? 'SET LOCAL' : 'SET']
  const texts = [
    ...nameSpellings(short).map((one) => `${set}${one} = '${value}'`),
    ...[...stringSpellings(value), `"${value}"`].map((one) => `${set} ${name} TO ${one}`),
    `${isLocal ? 'set local' : 'set session'}"${name}"='${value}'`,
    `/* ${'long '.repeat(4_000)} */ ${set} REEDBASE.${short} = '${value}'`,
    ...[...stringSpellings(name), `'${name.toUpperCase()}'`, `text '${name}'`].map(
      (one) => `SELECT set_config(${one}, '${value}', ${isLocal})`,
    ),
    ...['"set_config"', 'PG_CATALOG . SET_CONFIG/**/', '"pg_catalog".U&"s\\0065t_config"'].map(
      (one) => `SELECT ${one}('${name}', '${value}'::text, '${isLocal ? 'on' : 'off'}')`,
    ),
  ]
  return [
    ...texts.map((sql): [string] => [sql]),
    [`SELECT "set_config"($$${name}$$, $1, $2)`, value, String(isLocal)],
    [
      `SELECT set_config($1, coalesce(CAST($2 AS text), ''), ${isLocal})`,
      name.toUpperCase(),
      value,
    ],
  ]
}
