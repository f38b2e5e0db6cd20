import { readMarkdown } from '../../../support/markdown-page.ts'
import { describe, expect, it } from 'vitest'
import { HISTORY_TABLES } from '../../../../src/monitoring/mesh-tables/history-tables.ts'
import { LIVE_TABLES } from '../../../../src/monitoring/mesh-tables/live-tables.ts'
import { TABLE_FILES } from '../../../../src/monitoring/history/recording/columns.ts'

const tables = [...LIVE_TABLES, ...HISTORY_TABLES]
const page = new URL('../../../../docs/guides/sql.md', import.meta.url)

describe("columns of the mesh's own database", () => {
  it('are all explained in docs/guides/sql.md, with their types, and no others', async () => {
    const text = await readMarkdown(page)
    for (const { name, columns } of tables) {
      const [, section = ''] = text.split(`\n### \`${name}\`: `)
      const rows = [
        ...(section.split('\n#', 1)[0] ?? '').matchAll(/^\| `(\w+)` \| (\S+(?: \w+\))?) \| \S/gm),
      ]
      expect(
        rows.map(([, column, type]) => ({ name: column, type })),
        name,
      ).toEqual(columns)
    }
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
