/**
 * Every `sh` block of a guide is run by a test; nothing that looks like a command hides in
 * a block of another kind.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { parseNodeOptions } from '../../src/node/config/options.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const read = (path: string): Promise<string> => readFile(join(root, path), 'utf8')
const tests = await readdir(import.meta.dirname)
const pages = [
  ...(await readdir(join(root, 'docs/guides')))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/guides/${name}`),
  'docs/deploy/README.md',
]

const runBy: Readonly<Record<string, string>> = {
  'docs/guides/access.md': 'guide-administrator',
  'docs/guides/administrator.md': 'guide-administrator',
  'docs/guides/archive.md': 'guide-archive',
  'docs/guides/connect.md': 'guide-connect',
  'docs/guides/consistency.md': 'guide-postgresql',
  'docs/guides/coordination.md': 'guide-coordination',
  'docs/guides/copies.md': 'guide-copies',
  'docs/guides/data-files.md': 'guide-data-files',
  'docs/guides/duckdb.md': 'guide-duckdb',
  'docs/guides/production.md': 'guide-production',
  'docs/guides/http-api.md': 'guide-monitoring-and-http',
  'docs/guides/library.md': 'guide-library-messages',
  'docs/guides/mesh.md': 'guide-mesh',
  'docs/guides/monitoring.md': 'guide-monitoring-and-http',
  'docs/guides/postgresql.md': 'guide-postgresql',
  'docs/guides/routing.md': 'guide-routing',
  'docs/guides/sql.md': 'guide-monitoring-and-http',
  'docs/guides/takeover.md': 'guide-takeover',
  'docs/guides/transactions.md': 'guide-transactions',
  'docs/guides/user.md': 'guide-user',
}

describe.each(pages)('%s', (page) => {
  it('its commands are run by a test that names it', async () => {
    const hasCommands = /^```sh$/m.test(await read(page))
    const test = runBy[page]
    expect(test !== undefined).toBe(hasCommands)
    if (test === undefined) return
    const [, name = ''] = /(\w[\w-]*)\.md$/.exec(page) ?? []
    const file = tests.find((one) => one.startsWith(`${test}.`))
    expect(await read(`test/docs/${file}`)).toMatch(
      new RegExp(`docs/guides/${name}\\.md|'${name}'`),
    )
  })

  it('its blocks say what they are', async () => {
    const opening = (await read(page))
      .split('\n')
      .filter((line) => line.startsWith('```'))
      .filter((_, index) => index % 2 === 0)
    expect(
      opening.filter((line) => !/^```(?:sh|text|ts|json|yaml|sql|mermaid)$/.test(line)),
    ).toEqual([])
  })
})

describe('configuration that guides show', () => {
  it('has only names of the pages of options, in the text too', async () => {
    const options = (await read('docs/OPTIONS.md')) + (await read('docs/ROUTING-OPTIONS.md'))
    const texts = await Promise.all([...pages, 'docs/LIMITS.md', 'SECURITY.md'].map(read))
    const dotted = /(?<=`)(?:routing|membership|http|postgres|peers|tables)(?:\.(?!json)\w+)+/g
    const named = texts.join().match(dotted) ?? []
    expect(named.length).toBeGreaterThan(20)
    expect(named.filter((name) => !options.includes(`\`${name}`))).toEqual([])
  })

  it('is what a node takes', async () => {
    const texts = await Promise.all(pages.map(read))
    const shown = texts.flatMap((text) =>
      [...text.matchAll(/^```yaml\n(.*?)^```$/gms)].map(([, yaml = '']) => yaml),
    )
    // The one for Prometheus.
    const ours = shown.filter((yaml) => !yaml.startsWith('scrape_configs'))
    expect(ours.length).toBeGreaterThan(2)
    for (const yaml of ours)
      expect(() => parseNodeOptions(parse(yaml) as object, '/'), yaml).not.toThrow()
  })
})
