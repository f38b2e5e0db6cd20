/** Reads the fields of JSON values that come from peers or files, without throwing. */

export type Fields = Readonly<Record<string, unknown>>

export function isListOf<Item>(
  value: unknown,
  isItem: (item: unknown) => item is Item,
  countMax: number,
): value is Item[] {
  return Array.isArray(value) && value.length <= countMax && value.every((item) => isItem(item))
}

/** Returns undefined for a text that is not JSON. */
export function parseJson(json: string | Uint8Array): unknown {
  try {
    return JSON.parse(typeof json === 'string' ? json : Buffer.from(json).toString('utf8'))
  } catch {
    return undefined
  }
}

/** Parses a JSON object. Other texts yield no fields, and the caller refuses the missing ones. */
export function parseFields(json: string | Uint8Array): Fields {
  return fieldsOf(parseJson(json))
}

export function encodeJson(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}

export function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

/** Whether the value is an object and not a list. */
export function isMapping(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
