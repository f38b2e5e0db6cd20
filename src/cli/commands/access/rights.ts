/** Formats the rights that users and tokens have in common. */
import type { Allowed } from '../../../base/core/allowed.ts'
import type { TextOutput } from '../../context.ts'
import { drawTable } from '../../output/table.ts'

export interface Rights {
  readonly databases: Allowed
  readonly writes: boolean
  readonly monitors?: boolean
}

export const MONITOR_FLAG = [
  '--monitor',
  'show it the statements of all clients (default: only its own)',
] as const

/** For example `read and write all databases`. */
export function rightsText({ databases, writes, monitors }: Rights): string {
  return `${accessText(writes)} ${databases === 'all' ? 'all databases' : databasesText(databases)}${monitors === true ? ', and see the statements of all clients' : ''}`
}

/** @param dateTitle title of the column that shows the day of `wallMsOf` */
export function rightsTable<Holder extends Rights & { readonly name: string }>(
  holders: readonly Holder[],
  dateTitle: string,
  wallMsOf: (holder: Holder) => number,
  output: TextOutput,
): string {
  return drawTable(
    [{ title: 'Name' }, { title: 'Databases' }, { title: 'Access' }, { title: dateTitle }],
    holders.map((holder) => [
      holder.name,
      databasesText(holder.databases),
      `${accessText(holder.writes)}${holder.monitors === true ? ', monitor' : ''}`,
      new Date(wallMsOf(holder)).toISOString().slice(0, 10),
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
