/**
 * Fills the tables of constants in a page of the docs. The page names the source files in a
 * comment:
 *
 *     <!-- constants
 *     src/query-protocol/limits.ts
 *     -->
 *     <!-- end -->
 *
 * Between the two comments stands a row for each number that these files export and document, alone
 * or in an object, with the first sentence of its docstring.
 */
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { format } from 'prettier'
import ts from 'typescript'

const root = new URL('../../../', import.meta.url)
const block = /<!-- constants\n(.*?)\n-->\n.*?<!-- end -->/gs

/** The page with fresh tables, formatted as every page is. */
export async function withConstants(page: string): Promise<string> {
  const tables = await Promise.all(
    [...page.matchAll(block)].map(async ([, files = '']) => {
      const rows = (await Promise.all(files.split('\n').map(rowsOf))).flat()
      return `<!-- constants\n${files}\n-->\n\n| constant | value | meaning |\n| --- | --- | --- |\n${rows.join('\n')}\n\n<!-- end -->`
    }),
  )
  const filled = page.replace(block, () => tables.shift() ?? '')
  return await format(filled, {
    parser: 'markdown',
    printWidth: 100,
    proseWrap: 'always',
  })
}

async function rowsOf(file: string): Promise<string[]> {
  const [exported, source] = await Promise.all([
    import(new URL(built(file), root).href) as Promise<Record<string, unknown>>,
    readFile(fileURLToPath(new URL(file, root)), 'utf8'),
  ])
  const meanings = meaningsIn(source)
  const order = [...meanings.keys()]
  return Object.entries(exported)
    .flatMap(([name, value]): Array<[string, unknown]> =>
      typeof value === 'object' && value !== null && !Array.isArray(value)
        ? Object.entries(value)
        : [[name, value]],
    )
    .sort(([one], [other]) => order.indexOf(one) - order.indexOf(other))
    .flatMap(([name, value]) =>
      typeof value === 'number' && meanings.has(name)
        ? [`| \`${name}\` | ${quantity(name, value)} | ${meanings.get(name)} |`]
        : [],
    )
}

/**
 * Node runs no TypeScript namespaces, which the generated codecs have: values come from the build.
 */
function built(file: string): string {
  return file.replace(/^src/, 'dist').replace(/\.ts$/, '.js')
}

/** First sentences of the docstrings, by the name that they describe. */
function meaningsIn(source: string): Map<string, string> {
  const meanings = new Map<string, string>()
  const visit = (node: ts.Node): void => {
    const name =
      ts.isVariableStatement(node) && node.declarationList.declarations[0] !== undefined
        ? node.declarationList.declarations[0].name
        : ts.isPropertySignature(node) || ts.isPropertyAssignment(node)
          ? node.name
          : null
    const comment = ts.getJSDocCommentsAndTags(node).find(ts.isJSDoc)?.comment
    const text = ts.getTextOfJSDocComment(comment)?.replaceAll(/\s+/g, ' ')
    if (name !== null && text !== undefined)
      meanings.set(
        name.getText(),
        (/^.*?(?=\.(?: |$))/.exec(text)?.[0] ?? text).replace('|', '\\|'),
      )
    ts.forEachChild(node, visit)
  }
  visit(ts.createSourceFile('constants.ts', source, ts.ScriptTarget.Latest, true))
  return meanings
}

const byteUnits = ['B', 'KiB', 'MiB', 'GiB']

/** The unit follows from the end of the name: `64 KiB`, `30 s`, `1,024`. */
function quantity(name: string, value: number): string {
  const plain = (figure: number): string =>
    figure.toLocaleString('en-US', { maximumFractionDigits: 6 })
  if (/bytes/i.test(name)) {
    let power = 0
    while (power < 3 && value >= 1024 ** (power + 1) && value % 1024 ** (power + 1) === 0) power++
    return `${plain(value / 1024 ** power)} ${byteUnits[power]}`
  }
  if (!/[a-z]Ms(Max|Min)?$|_MS(_MAX|_MIN)?$/.test(name)) return plain(value)
  if (value >= 3_600_000) return `${plain(value / 3_600_000)} h`
  if (value >= 60_000) return `${plain(value / 60_000)} min`
  return value >= 1_000 ? `${plain(value / 1_000)} s` : `${plain(value)} ms`
}
