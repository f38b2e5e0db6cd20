/**
 * Gives the values of a table read from JSON, inside lists and objects too, the types that all of
 * them have. Strings become dates by the rules for text files, and numbers get a type that keeps
 * their digits.
 */
import type duckdb from '@duckdb/node-bindings'
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { runStatement } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { type CellFormat, cellFormats } from '../columns/cell-formats.ts'
import type { ColumnEvidence } from '../columns/column-evidence.ts'
import { exactList } from '../columns/exact-lists.ts'
import { findEvidence } from '../columns/find-evidence.ts'
import { dependsOnFiles, isOpenFile } from '../columns/open-files.ts'
import { typeFamily } from '../columns/type-cuts.ts'
import { configuredType, type TypedColumn, typeColumns } from '../columns/typed-columns.ts'
import { type LeafKinds, mixtureNotices, numberConversion, textOf } from './json-numbers.ts'
import {
  columnConversion,
  type ColumnShape,
  columnShapes,
  type Conversion,
  type Leaf,
  leavesOf,
} from './json-types.ts'
import { isRefusal } from '../verdicts.ts'

/** UUIDs are read as strings first, so that a column of texts keeps their capitals. */
const UUID: CellFormat = {
  id: 'uuid',
  type: 'UUID',
  pattern: '[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}',
  value: (cell) => `CAST(trim(${cell}) AS UUID)`,
  within: [],
  mayBeWord: true,
}

/** The evidence of a leaf whose values are typed as text cells are. */
export interface LeafEvidence extends Pick<Leaf, 'path' | 'column' | 'label'> {
  readonly evidence: ColumnEvidence
  /** Whether the values are JSON numbers, whose decimal sign is always the point. */
  readonly isNumber: boolean
}

export const QUOTED_NUMBERS = 'the file has numbers in quotes there.'

export interface SettledTypes {
  readonly leaves: readonly LeafEvidence[]
  readonly notices: readonly TableNotice[]
}

export interface SettleContext {
  readonly connection: duckdb.Connection
  readonly target: string
  readonly settings: TableSettings
  readonly kinds: LeafKinds
  /** An SQL FROM item for each file, with the columns of the table; null if there are none. */
  readonly fileSources: readonly string[] | null
}

/** Changes the columns of the table from the types of DuckDB's reader to their final ones. */
export async function settleTypes(context: SettleContext): Promise<SettledTypes> {
  const { connection, target, settings, kinds } = context
  const shapes = await columnShapes(connection, target)
  const conversions = new Map<string, Conversion>()
  const notices: TableNotice[] = []
  const texts: Leaf[] = []
  for (const shape of shapes) {
    const type = configuredType(shape.name, settings)
    for (const leaf of leavesOf(shape, target)) {
      const kind = kinds.get(leaf.path)
      const isText = leaf.type === 'VARCHAR' || (leaf.type === 'JSON' && kind !== undefined)
      if (type !== null) {
        const isScalar = leaf.label === shape.name
        // As a number, 5 would become true.
        const isFlag = /^BOOL/i.test(type) && leaf.type !== 'DOUBLE'
        const isRead = isText || (kind === 'numbers' && (isFlag || typeFamily(type) === 'number'))
        if (isScalar && isRead && type.toUpperCase() !== 'JSON') texts.push(leaf)
      } else if (kind === 'numbers' || kind === 'booleans') {
        const found = await numberConversion(connection, leaf, kind)
        if (found.conversion !== null) conversions.set(leaf.path, found.conversion)
        notices.push(...found.notices.map((notice) => aboutLeaf(notice, leaf)))
      } else if (isText) texts.push(leaf)
    }
  }
  const leaves: LeafEvidence[] = []
  for (const [leaf, evidence] of await surveyTexts(texts, shapes, context)) {
    const { path, column, label } = leaf
    const found = { path, column, label, evidence, isNumber: kinds.get(path) === 'numbers' }
    const typed = typeLeaf(found, settings)
    leaves.push(found)
    const isSilentMixture =
      leaf.type === 'JSON' &&
      typed.type === 'VARCHAR' &&
      configuredType(column, settings) === null &&
      !typed.notices.some(isRefusal)
    const mixed = isSilentMixture ? await mixtureNotices(connection, leaf) : []
    notices.push(
      ...(mixed.length > 0 ? mixed.map((notice) => aboutLeaf(notice, leaf)) : typed.notices),
    )
    if (leaf.type !== 'VARCHAR' || typed.type !== 'VARCHAR')
      conversions.set(path, { type: typed.type, value: (cell) => typed.value(textOf(leaf, cell)) })
  }
  for (const shape of shapes) {
    const isConverted = leavesOf(shape, target).some(({ path }) => conversions.has(path))
    const configured = configuredType(shape.name, settings)
    if (!isConverted && configured === null) continue
    const name = sqlIdentifier(shape.name)
    const { type, value } = columnConversion(shape, conversions)
    const final = configured ?? type
    await runStatement(
      connection,
      `ALTER TABLE ${target} ALTER ${name} TYPE ${final} USING CAST(${exactList(value(name), configured ?? '')} AS ${final})`,
    )
  }
  return { leaves, notices }
}

/** Types the values of a leaf as the cells of a text file are typed. */
export function typeLeaf(
  leaf: LeafEvidence,
  settings: TableSettings,
): TypedColumn & { readonly notices: readonly TableNotice[] } {
  const { column, label, evidence, isNumber } = leaf
  if (evidence?.formats?.includes(UUID.id) === true && evidence.marks.length === 0)
    return { name: label, type: UUID.type, value: UUID.value, notices: [] }
  const type = configuredType(column, settings)
  const own: TableSettings = {
    ...settings,
    ...(isNumber ? { decimal: '.' } : {}),
    types: type === null ? {} : { [label]: type },
  }
  const { columns, notices } = typeColumns([label], [evidence], own, '.')
  const isQuoted = type === null && evidence?.formats?.includes('any number') === true
  const reason = `Column ${label} stays text: ${QUOTED_NUMBERS}`
  const quoted = { kind: 'kept-as-text', message: reason }
  return {
    ...(columns[0] as TypedColumn),
    notices: notices.map((notice) =>
      aboutLeaf(
        isQuoted && notice.kind.endsWith('-text') ? { ...notice, ...quoted } : notice,
        leaf,
      ),
    ),
  }
}

/** Notices belong to columns, and the setting `types` reaches no value inside a column. */
function aboutLeaf(
  notice: TableNotice,
  { column, label }: Pick<Leaf, 'column' | 'label'>,
): TableNotice {
  const isUnreachable = label !== column && notice.nextStep?.includes('types.') === true
  const nextStep = `To keep the values as they are written, set types.${column} of the table to JSON.`
  return { ...notice, column, ...(isUnreachable ? { nextStep } : {}) }
}

/** Finds the evidence of leaves. Only a configured type makes numbers or booleans of strings. */
async function surveyTexts(
  leaves: readonly Leaf[],
  shapes: readonly ColumnShape[],
  { connection, settings, fileSources }: SettleContext,
): Promise<Map<Leaf, ColumnEvidence>> {
  const all = cellFormats(settings)
  const dates = all.filter(
    ({ id, type, isCut }) =>
      isCut !== true &&
      (/^(?:DATE|TIME)/.test(type) || (type === 'VARCHAR' && /^(?:long|any) /.test(id))),
  )
  const survey = async (group: readonly Leaf[]): Promise<readonly ColumnEvidence[]> => {
    const [{ source, column }] = group as [Leaf]
    const cells = group.map((leaf, at) => `${textOf(leaf, sqlIdentifier(leaf.name))} AS c${at}`)
    return await findEvidence(
      connection,
      `(SELECT ${cells.join(', ')} FROM ${source})`,
      group.map((_, at) => `c${at}`),
      configuredType(column, settings) === null ? [...dates, UUID] : all,
    )
  }
  const hasOpenFile = async ({ path }: Leaf): Promise<boolean> => {
    for (const source of fileSources ?? []) {
      const own = shapes.flatMap((shape) => leavesOf(shape, source))
      const [evidence = null] = await survey(own.filter((leaf) => leaf.path === path))
      if (isOpenFile(evidence)) return true
    }
    return fileSources === null
  }
  const found = new Map<Leaf, ColumnEvidence>(leaves.map((leaf) => [leaf, null]))
  const groups = Map.groupBy(
    leaves,
    ({ source, column }) => `${configuredType(column, settings) === null} ${source}`,
  )
  for (const group of groups.values())
    for (const [at, evidence] of (await survey(group)).entries()) {
      const leaf = group[at] as Leaf
      const isOpen = evidence !== null && dependsOnFiles(evidence) && (await hasOpenFile(leaf))
      found.set(leaf, isOpen ? { ...evidence, hasOpenFile: true } : evidence)
    }
  return found
}
