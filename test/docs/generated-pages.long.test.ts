import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { pages } from '../../scripts/generate/docs/pages.ts'
import { commandNames } from '../../src/cli/command-names.ts'
import { ERRORS } from '../../src/base/errors.ts'
import { ROUTING_OPTION_TABLE } from '../../src/queries/routing/options.ts'
import { OPTION_TABLE } from '../../src/node/config/table.ts'

const read = (path: string): Promise<string> =>
  readFile(fileURLToPath(new URL(`../../${path}`, import.meta.url)), 'utf8')

/** What stands in the first column of the tables, in code marks. */
const firstColumn = (page: string): string[] =>
  [...page.matchAll(/^\| `([^`]+)` \|/gm)].map(([, name]) => name ?? '')

describe('generated pages', () => {
  it.each(Object.keys(pages))(
    '%s is what the code generates (npm run generate -- docs)',
    async (path) => {
      expect(await read(path)).toBe(await pages[path]?.())
    },
  )

  it('docs/COMMANDS.md has the help of every command', async () => {
    const usages = (await read('docs/COMMANDS.md')).matchAll(/^Usage: rdb (\S+)/gm)
    expect([...usages].map(([, name]) => name)).toEqual(commandNames)
  })

  it('docs/ERRORS.md and the error table name the same codes', async () => {
    expect(firstColumn(await read('docs/ERRORS.md'))).toEqual(Object.keys(ERRORS))
  })

  it.each([
    ['docs/OPTIONS.md', OPTION_TABLE],
    ['docs/ROUTING-OPTIONS.md', ROUTING_OPTION_TABLE],
  ])('%s and its option table name the same keys', async (page, options) => {
    expect(firstColumn(await read(page)).toSorted()).toEqual(
      options.map(({ key }) => key).toSorted(),
    )
  })
})
