/** Formats the output of `.tables`. */
import { MeshError } from '../../base/errors.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import type { TextOutput } from '../context.ts'
import { cutToWidth, displayWidth } from '../output/display-width.ts'
import { drawTable } from '../output/table.ts'
import { type CatalogTable, findTable } from './catalog.ts'

export function tablesText(tables: readonly CatalogTable[], output: TextOutput): string {
  if (tables.length === 0) return 'No tables.\n'
  // A long list of columns is cut to the line.
  const nameWidth = Math.max('Table'.length, ...tables.map(({ name }) => displayWidth(name)))
  const room = output.isTerminal ? Math.max(20, output.columns() - nameWidth - 7) : Infinity
  const rows = tables.map((table) => {
    const { name } = table
    const list = columnList(table)
    return [name, displayWidth(list) <= room ? list : cutToWidth(list, room)]
  })
  return drawTable([{ title: 'Table' }, { title: 'Columns' }], rows, output)
}

function columnList({ name, columns, isFailed = false }: CatalogTable): string {
  if (isFailed) return `failed; .tables ${name} says why`
  return columns.length === 0 ? 'not known yet' : columns.map((column) => column.name).join(', ')
}

/** @throws MeshError ERR_OPTION_INVALID when there is no such table */
export function tableNamed(tables: readonly CatalogTable[], name: string): CatalogTable {
  const table = findTable(tables, name)
  if (table !== undefined) return table
  const names = tables.map((known) => known.name)
  throw new MeshError('ERR_OPTION_INVALID', `there is no table ${name}${didYouMean(name, names)}`, {
    nextStep: 'Type .tables to list the tables.',
  })
}

export function columnsText(columns: CatalogTable['columns'], output: TextOutput): string {
  const rows = columns.map(({ name, type }) => [name, type])
  return drawTable([{ title: 'Column' }, { title: 'Type' }], rows, output)
}
