/**
 * Runs the `sh` lines of docs/guides/routing.md in order, at the first of three nodes whose loads
 * are pinned, so that the machine decides no route. guide-routing-cache.long.test.ts runs "Cache
 * results".
 */
import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { STRATEGY_NAMES } from '../../src/query-protocol/core/strategy-names.ts'
import { guideBlocks } from '../support/processes/guide-shell.ts'
import { type CommandResult, TestMesh, until } from '../support/processes/nodes.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const guide = await readFile(new URL('../../docs/guides/routing.md', import.meta.url), 'utf8')
const lines = (await guideBlocks('docs/guides/routing.md'))
  .filter(({ section }) => section !== 'Cache results')
  .flatMap(({ script }) => script.trimEnd().split('\n'))
const [, shown = ''] = /^```text\n(.*?)^```$/ms.exec(guide) ?? []
/** Which of two peers that are as near, and how near, is the machine's affair. */
const formOf = (text: string): string[] =>
  text
    .split('\n')
    .filter((line) => line !== '' && !/^[│┌├└]/.test(line))
    .map((line) => line.replace(/db[23] \(.*?latency\)/, 'a peer'))

const results: Array<CommandResult & { readonly line: string }> = []
let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.create()
  const nodes = await mesh.startAll(['db1', 'db2', 'db3'], { args: ['--latency-threshold', '10s'] })
  const [first] = nodes
  for (const node of nodes)
    expect((await node.rdb(['drill', '--cpu', '12', '--memory', '40', '--for', '1h'])).code).toBe(0)
  await until('the first node to hear of all loads', async () =>
    (await first?.members())?.every(({ load }) => load?.drill === true),
  )
  for (const line of lines) {
    const args = [...line.matchAll(/"([^"]*)"|(\S+)/g)]
      .map(([, quoted, plain]) => quoted ?? plain ?? '')
      .slice(1)
    // The page explains the routes of an overloaded node.
    await first?.drill(line.startsWith('rdb db:explain-route') ? 95 : 12, 40)
    results.push({ line, ...((await first?.rdb(args)) as CommandResult) })
  }
})
afterAll(() => mesh.stop())

const outputsOf = (start: string): string[] =>
  results.filter(({ line }) => line.startsWith(start)).map(({ stdout }) => stdout)
const columnsOf = (text: string): string[] =>
  text
    .split('\n')
    .find((line) => line.startsWith('│'))
    ?.split('│')
    .map((title) => title.trim())
    .filter((title) => title !== '') ?? []

describe('docs/guides/routing.md', () => {
  it('its commands do what they are shown to do', () => {
    expect(results.length).toBeGreaterThan(7)
    expect(lines.filter((line) => !line.startsWith('rdb '))).toEqual([])
    for (const { line, code, stderr } of results)
      expect([line, code, stderr]).toEqual([line, 0, expect.any(String)])
  })

  it('what it shows of a decision has the form of the real one', () => {
    const [overloaded = '', hinted = ''] = outputsOf('rdb db:explain-route')
    expect(formOf(overloaded)).toEqual(formOf(shown))
    expect(columnsOf(overloaded)).toEqual(expect.arrayContaining(['Score', 'Verdict']))
    expect(hinted).toMatch(/Routing Decision: Forwarded to db[23][^]*Strategy: peak-ewma/)
  })

  it('a hint sends a query elsewhere', () => {
    const notice = results.find(({ line }) => line.includes('prefer-remote'))?.stderr
    expect(notice).toMatch(/^Query forwarded to db[23]/)
  })

  it('the counters that it names are there', () => {
    const { counters } = JSON.parse(outputsOf('rdb status --json')[0] ?? '{}') as {
      counters: Record<string, number>
    }
    const named = [...guide.matchAll(/`((?:queue|queries)[A-Z]\w*)`/g)].map(([, name = '']) => name)
    expect(named.length).toBeGreaterThan(3)
    expect(named.filter((name) => counters[name] === undefined)).toEqual([])
  })

  it('it speaks of every strategy', () => {
    expect(STRATEGY_NAMES.filter((name) => !guide.includes(`| \`${name}\``))).toEqual([])
  })
})
