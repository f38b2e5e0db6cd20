/** Formats the rights that users and tokens have in common. */
import type { Allowed } from '../../../base/core/allowed.ts'
import type { TextOutput } from '../../context.ts'
import { drawTable } from '../../output/table.ts'

export interface Rights {
  readonly databases: Allowed
  readonly writes: boolean
}

/** For example `read and write all databases`. */
export function rightsText({ databases, writes }: Rights): string {
  return `${accessText(writes)} ${databases === 'all' ? 'all databases' : databasesText(databases)}`
}

/** @param dateTitle title of the column that shows `wallMs` */
export function rightsTable(
  holders: ReadonlyArray<Rights & { readonly name: string; readonly wallMs: number }>,
  dateTitle: string,
  output: TextOutput,
): string {
  return drawTable(
    [{ title: 'Name' }, { title: 'Databases' }, { title: 'Access' }, { title: dateTitle }],
    holders.map(({ name, databases, writes, wallMs }) => [
      name,
      databasesText(databases),
      accessText(writes),
      new Date(wallMs).toISOString().slice(0, 10),
    ]),
    output,
  )
}

function accessText(writes: boolean): string {
  return writes ? 'read and write' : 'read'
}

function databasesText(databases: Allowed): string {
  return typeof databases === 'string' ? databases : databases.join(', ')
}
