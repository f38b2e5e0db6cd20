import { readMarkdown } from '../../../support/markdown-page.ts'
import { describe, expect, it } from 'vitest'
import { HISTORY_TABLES } from '../../../../src/monitoring/mesh-tables/history-tables.ts'
import { LIVE_TABLES } from '../../../../src/monitoring/mesh-tables/live-tables.ts'
import { TABLE_FILES } from '../../../../src/monitoring/history/recording/columns.ts'

const tables = [...LIVE_TABLES, ...HISTORY_TABLES]
const page = new URL('../../../../docs/guides/sql.md', import.meta.url)

/** Reads a table's columns from the page. It lists them by type, and a table may extend another. */
function columnsOf(text: string, table: string): Array<{ name: string; type: string }> {
  const [, rest = ''] = text.split(`\n### \`${table}\`: `)
  const [section = ''] = rest.split('\n#', 1)
  const base = /the columns of `(\w+)`/.exec(section)?.[1]
  const own = section
    .split('\n- ')
    .slice(1)
    .flatMap((item) => {
      const [type = ''] = item.split(':', 1)
      return [...item.matchAll(/`(\w+)`/g)].map(([, name = '']) => ({ name, type }))
    })
  return base === undefined ? own : [...columnsOf(text, base), ...own]
}

describe("columns of the mesh's own database", () => {
  it('are all listed in docs/guides/sql.md, with their types, and no others', async () => {
    const text = await readMarkdown(page)
    for (const { name, columns } of tables)
      expect(new Set(columnsOf(text, name)), name).toEqual(new Set<object>(columns))
    expect(text.match(/^### `\w+`: /gm)).toHaveLength(tables.length)
  })

  it.each(HISTORY_TABLES)('of $name have every column of its files', ({ file, columns, from }) => {
    for (const [resolution, inFile] of [
      ['raw', TABLE_FILES[file].raw],
      ['1m', TABLE_FILES[file].aggregates],
    ] as const) {
      const sources = new Set([
        ...columns.map(({ name }) => name),
        ...Object.values(from[resolution]),
      ])
      for (const { name } of inFile) expect(sources, resolution).toContain(name)
    }
  })
})
