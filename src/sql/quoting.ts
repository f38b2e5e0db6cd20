/** Quotes strings and identifiers for SQL, and decodes quoted tokens. */

export function sqlString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

export function sqlIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

/** The name in a `name` token. The escapes of U&"…" stay as they are written. */
export function nameValue(token: string): string {
  if (token.startsWith('`')) return token.slice(1, -1).replaceAll('``', '`')
  return token.slice(token.indexOf('"') + 1, -1).replaceAll('""', '"')
}

/** A doubled quote, or the gap before the continuation of a string. */
const INNER_QUOTES = /'(?:--[^\n\r]*[\n\r]|[^'-])*'/g
const INNER_QUOTES_OR_ESCAPE = new RegExp(
  String.raw`${INNER_QUOTES.source}|\\(?:(x[\da-fA-F]{1,2}|u[\da-fA-F]{4}|U[\da-fA-F]{8})|([0-7]{1,3})|([^]))`,
  'g',
)
const ESCAPES: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }

/** The text in a closed `string` token. Null for bit strings and U&'…', which are not decoded. */
export function stringValue(token: string): string | null {
  if (token.startsWith('$')) {
    const tagLength = token.indexOf('$', 1) + 1
    return token.slice(tagLength, -tagLength)
  }
  if (/^[bxu]/i.test(token)) return null
  const body = token.slice(token.indexOf("'") + 1, -1)
  return /^e/i.test(token)
    ? body.replace(INNER_QUOTES_OR_ESCAPE, unescaped)
    : body.replace(INNER_QUOTES, unquoted)
}

/** Decodes the escapes in the body of a U&'…' or U&"…". Null if one of them is malformed. */
export function withoutUnicodeEscapes(body: string, escape = '\\'): string | null {
  let text = ''
  let from = 0
  for (let at = body.indexOf(escape); at >= 0; at = body.indexOf(escape, from)) {
    const code = /^(?:[\da-f]{4}|\+[\da-f]{6})/i.exec(body.slice(at + 1, at + 8))?.[0]
    const doubled = body[at + 1] === escape ? escape : null
    const character = code === undefined ? doubled : characterOf(code)
    if (character === null) return null
    text += body.slice(from, at) + character
    from = at + 1 + (code ?? escape).length
  }
  return text + body.slice(from)
}

function characterOf(hex: string): string | null {
  const code = parseInt(hex, 16)
  return code > 0x10ffff ? null : String.fromCodePoint(code)
}

function unquoted(quotes: string): string {
  return quotes === "''" ? "'" : ''
}

function unescaped(written: string, hex?: string, octal?: string, other?: string): string {
  if (hex !== undefined) return characterOf(hex.slice(1)) ?? written
  if (octal !== undefined) return String.fromCharCode(parseInt(octal, 8))
  return other === undefined ? unquoted(written) : (ESCAPES[other] ?? other)
}
