/** Sequences, and the columns that they number. */
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { EngineObjects } from '../../catalog/engine-objects.ts'
import { type Fields, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import { type Draft, unsupported } from './draft.ts'
import { unusedLeft } from './left-sequences.ts'
import { continuedWarning, unmarkLeft } from '../../../sql/schema/left-sequences.ts'
import { createSequence, sequenceText } from './table-sql.ts'
import {
  type Column,
  isSameName,
  isSameTable,
  qualified,
  type Sequence,
  type Table,
  type TableName,
} from '../../../sql/schema/table.ts'
import { isSpellingOf, nameOf } from './tables.ts'

const BITS: Readonly<Record<string, bigint>> = {
  smallint: 15n,
  int2: 15n,
  integer: 31n,
  int: 31n,
  int4: 31n,
  bigint: 63n,
  int8: 63n,
}

/** The fields of each option's value; empty for an option without one, such as NO MAXVALUE. */
export type SequenceOptions = ReadonlyMap<string, Fields>

export function readOptions(options: unknown): SequenceOptions {
  return new Map(
    listOf(options).map((option) => {
      const [, { defname, arg }] = unwrap(option)
      const [kind, fields] = unwrap(arg)
      // The parser leaves out a value of 0, and has large integers as the text of a float.
      const isNumber = kind === 'Integer' || kind === 'Float'
      const number = String(fields['ival'] ?? fields['fval'] ?? 0)
      return [String(defname), isNumber ? { number } : fields]
    }),
  )
}

function numberOf(options: SequenceOptions, name: string): string | undefined {
  const value = options.get(name)?.['number']
  return typeof value === 'string' ? value : undefined
}

/** @throws SessionError */
function toSequence(name: string, type: string, options: SequenceOptions): Sequence {
  const bits = BITS[type.toLowerCase()]
  if (bits === undefined)
    throw new SessionError('22023', 'identity column type must be smallint, integer, or bigint')
  const increment = numberOf(options, 'increment') ?? '1'
  const isRising = !increment.startsWith('-')
  const min = numberOf(options, 'minvalue') ?? (isRising ? '1' : String(1n - 2n ** bits))
  const max = numberOf(options, 'maxvalue') ?? (isRising ? String(2n ** bits - 1n) : '-1')
  const start = numberOf(options, 'start') ?? (isRising ? min : max)
  return { name, start, increment, min, max, isCyclic: options.get('cycle')?.['boolval'] === true }
}

/** Gives a column a sequence of its own. */
export function numberColumn(draft: Draft, table: Table, column: Column, given?: unknown): void {
  const options = readOptions(given)
  const name =
    namesOf(options.get('sequence_name')?.['items']).at(-1) ??
    draft.chooseName(table, [column.name], 'seq')
  draft.freeName({ schema: table.schema, name })
  column.sequence = toSequence(name, column.type, options)
  column.default = `nextval(${sequenceText(table.schema, name)})`
  column.isNullable = false
  draft.between.push(createSequence(table.schema, column.sequence))
}

export function dropSequenceOf({ schema }: Table, { sequence }: Column): string[] {
  if (sequence === undefined) return []
  return [`DROP SEQUENCE IF EXISTS ${qualified({ schema, name: sequence.name })}`]
}

export function ownerOf(draft: Draft, wanted: TableName): readonly [Table, Column] | undefined {
  for (const table of draft.tables)
    for (const column of table.columns)
      if (isSameTable({ schema: table.schema, name: column.sequence?.name ?? '' }, wanted))
        return [table, column]
  return undefined
}

/** Reads the sequences from the engine. The `start` of each is its next value. */
export function storedSequences({ sequences }: EngineObjects): Array<Sequence & TableName> {
  return sequences.map((object) => {
    // The statement has all digits, which the numbers of JSON lose.
    const [, increment = '1', min = '1', max = '1', start = '1'] =
      / BY (\S+) MINVALUE (\S+) MAXVALUE (\S+) START (\S+) /.exec(String(object['sql'])) ?? []
    const isCyclic = object['cycle'] === true
    return { ...nameOf(object, 'sequence_name'), increment, min, max, start, isCyclic }
  })
}

function storedSequence(draft: Draft, wanted: TableName): Sequence | undefined {
  return storedSequences(draft.objects).find((sequence) => isSameTable(sequence, wanted))
}

export function createSequenceStatement(draft: Draft, fields: Fields): void {
  const name = draft.nameOf(fields['sequence'])
  if (fields['if_not_exists'] === true && draft.isTaken(name)) return continueLeft(draft, name)
  draft.freeName(name)
  const options = readOptions(fields['options'])
  const type = namesOf(options.get('as')?.['names']).at(-1) ?? 'int8'
  const sequence = toSequence(name.name, type, options)
  draft.between.push(createSequence(name.schema, sequence))
  setOwner(draft, name, sequence, options)
}

/** Makes a left sequence an ordinary one, if the name has one. */
function continueLeft(draft: Draft, name: TableName): void {
  for (const left of unusedLeft(draft.objects, (sequence) => isSameTable(sequence, name))) {
    draft.between.push(unmarkLeft(left))
    draft.warnings.push(continuedWarning(left))
  }
}

/** @throws SessionError */
export function alterSequence(draft: Draft, name: TableName, options: SequenceOptions): void {
  const sequence = ownerOf(draft, name)?.[1].sequence ?? storedSequence(draft, name)
  if (sequence === undefined)
    throw new SessionError('42P01', `relation "${name.name}" does not exist`)
  const other = [...options.keys()].find((key) => !['restart', 'owned_by', 'as'].includes(key))
  if (other !== undefined)
    throw unsupported(`changing ${other.toUpperCase()} of a sequence`, 'Create another sequence.')
  const type = namesOf(options.get('as')?.['names']).at(-1)
  const owner = ownerOf(draft, name)
  if (type !== undefined && owner !== undefined) {
    const { max } = toSequence(name.name, type, new Map())
    replaceSequence(draft, ...owner, { ...sequence, max })
  }
  setOwner(draft, name, sequence, options)
  if (!options.has('restart')) return
  const next = numberOf(options, 'restart') ?? sequence.start
  draft.after.push(`SELECT setval(${sequenceText(name.schema, name.name)}, ${next}, false)`)
}

function setOwner(draft: Draft, name: TableName, own: Sequence, options: SequenceOptions): void {
  if (!options.has('owned_by')) return
  const [before, owned] = ownerOf(draft, name) ?? []
  if (before !== undefined && owned !== undefined) {
    owned.sequence = undefined
    draft.change(before)
  }
  const parts = namesOf(options.get('owned_by')?.['items'])
  if (parts.length === 1) return
  const table = draft.get(draft.dottedName(parts.slice(0, -1)))
  if (!isSameName(table.schema, name.schema))
    throw new SessionError('55000', 'sequence must be in same schema as table it is linked to', {
      hint: `Create "${name.name}" in the schema of "${table.name}".`,
    })
  columnOf(table, parts.at(-1) ?? '').sequence = own
  draft.change(table)
}

/** Replaces a column's sequence, which DuckDB cannot alter, by one that continues its numbers. */
export function replaceSequence(draft: Draft, table: Table, column: Column, by: Sequence): void {
  const { schema } = table
  const stored = storedSequence(draft, { schema, name: column.sequence?.name ?? '' })
  const start = stored?.start ?? by.start
  draft.between.push(...dropSequenceOf(table, column), createSequence(schema, { ...by, start }))
  column.sequence = by
  if (column.default?.startsWith('nextval(') === true)
    column.default = `nextval(${sequenceText(schema, by.name)})`
  draft.rebuild(table)
}

/** Widens the sequence of an identity column to the column's type. */
export function fitSequence(draft: Draft, table: Table, column: Column): void {
  const { sequence, identity, type } = column
  if (sequence === undefined || identity === undefined) return
  const { max } = toSequence(sequence.name, type, new Map())
  const isStandard = Object.values(BITS).some((bits) => String(2n ** bits - 1n) === sequence.max)
  if (isStandard) replaceSequence(draft, table, column, { ...sequence, max })
}

/** @throws SessionError */
export function columnOf(table: Table, name: string): Column {
  const column = table.columns.find((each) => isSpellingOf(name, each.name, table.quoted))
  if (column !== undefined) return column
  throw new SessionError('42703', `column "${name}" of relation "${table.name}" does not exist`)
}
