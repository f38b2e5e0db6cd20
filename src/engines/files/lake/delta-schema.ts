/** Translates the schema in a Delta log to the types of DuckDB. */
import * as z from 'zod'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import type { TableColumn } from '../../file-tables.ts'

const PRIMITIVES = new Map(
  Object.entries({
    string: 'VARCHAR',
    long: 'BIGINT',
    integer: 'INTEGER',
    short: 'SMALLINT',
    byte: 'TINYINT',
    float: 'FLOAT',
    double: 'DOUBLE',
    boolean: 'BOOLEAN',
    binary: 'BLOB',
    date: 'DATE',
    timestamp: 'TIMESTAMP WITH TIME ZONE',
    timestamp_ntz: 'TIMESTAMP',
    void: 'INTEGER',
  }),
)

const struct = z.object({ fields: z.array(z.object({ name: z.string(), type: z.unknown() })) })
const nested = z.discriminatedUnion('type', [
  z.object({ type: z.literal('array'), elementType: z.unknown() }),
  z.object({ type: z.literal('map'), keyType: z.unknown(), valueType: z.unknown() }),
  struct.extend({ type: z.literal('struct') }),
])

/** @throws Error for a schema that is not valid, or has a type that is not supported */
export function deltaColumns(schemaString: string): TableColumn[] {
  return fieldsOf(struct.parse(JSON.parse(schemaString)))
}

function fieldsOf({ fields }: z.infer<typeof struct>): TableColumn[] {
  return fields.map(({ name, type }) => ({ name, type: typeOf(type) }))
}

function typeOf(written: unknown): string {
  if (typeof written === 'string') {
    const type = /^decimal\(\d+, ?\d+\)$/.test(written) ? written : PRIMITIVES.get(written)
    if (type === undefined) throw new Error(`the type ${written} is not supported`)
    return type
  }
  const type = nested.parse(written)
  if (type.type === 'array') return `${typeOf(type.elementType)}[]`
  if (type.type === 'map') return `MAP(${typeOf(type.keyType)}, ${typeOf(type.valueType)})`
  const fields = fieldsOf(type).map((field) => `${sqlIdentifier(field.name)} ${field.type}`)
  return `STRUCT(${fields.join(', ')})`
}
