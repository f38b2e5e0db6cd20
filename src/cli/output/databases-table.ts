import type { DatabaseView } from '../../databases/views.ts'
import type { TextOutput } from '../context.ts'
import { visible } from './display-width.ts'
import { counted } from './format.ts'
import { withPeer } from './servers-text.ts'
import { roleWord } from './state-text.ts'
import { drawTable } from './table.ts'

const differencesShown = 3

/** Formats the databases of the mesh, one row per copy, and the differences between copies. */
export function databasesTable(databases: readonly DatabaseView[], output: TextOutput): string {
  if (databases.length === 0) return 'No node of the mesh serves a database.\n'
  const rows = databases.flatMap(({ name, path, copies }) =>
    copies.map(({ node, isLocal, isListed, beside, engine, ready, ...copy }, index) => [
      index === 0 ? name : '',
      isLocal ? `${node} (local)` : withPeer(node, beside),
      roleWord(copy),
      engine,
      ready ? output.style('green', 'yes') : output.style('yellow', 'no'),
      isLocal || (isListed === true && index === 0) ? (path ?? '–') : '–',
    ]),
  )
  const table = drawTable(
    [
      { title: 'Database' },
      { title: 'Node' },
      { title: 'Role' },
      { title: 'Engine', priority: 2 },
      { title: 'Ready' },
      { title: 'Path', priority: 1 },
    ],
    rows,
    output,
  )
  const local = databases.filter(({ copies }) =>
    copies.some(({ isLocal, isListed }) => isLocal || isListed),
  ).length
  return `${table}Total: ${counted(databases.length, 'database')}, ${counted(rows.length, 'copy', 'copies')}, ${local} served here\n${differencesText(databases, output)}`
}

function differencesText(databases: readonly DatabaseView[], { style }: TextOutput): string {
  return databases
    .filter(({ differences }) => differences.length > 0)
    .map(({ name, differences }) => {
      const shown = differences
        .slice(0, differencesShown)
        .map(({ summary }) => `${style('yellow', name)}: ${visible(summary)}\n`)
      const left = differences.length - shown.length
      const more =
        left === 0
          ? ''
          : `${style('yellow', name)}: ${counted(left, 'more table')} ${left === 1 ? 'differs' : 'differ'}\n`
      return `${shown.join('')}${more}  next: Run rdb db:tables ${name} on each of these nodes to see what they have, and copy the right data to the others.\n`
    })
    .join('')
}
