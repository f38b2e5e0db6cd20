/**
 * Runs the sections on members of docs/guides/administrator.md: every `sh` line in order, at the
 * first of three nodes. Streams are ended with Ctrl-C after their first line, and a member is
 * killed before it is removed. Tables must have the columns that their command prints.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  type CommandResult,
  type NodeProcess,
  startRdb,
  TestMesh,
  until,
} from '../support/processes/nodes.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const page = await readFile(
  join(fileURLToPath(new URL('../..', import.meta.url)), 'docs/guides/administrator.md'),
  'utf8',
)
const guide = page.slice(page.indexOf('\n## Join nodes'), page.indexOf('\n## Partitions'))
const blocks = [...guide.matchAll(/^```(sh|text)\n(.*?)^```$/gms)].map(
  ([, kind = '', text = '']) => ({
    kind,
    lines: text.replaceAll(/ +#.*/g, '').trimEnd().split('\n'),
  }),
)
const isStream = (line: string): boolean => line.includes('--watch') || line.includes('monitor')

const results = new Map<string, CommandResult>()
let mesh: TestMesh

async function run(line: string, nodes: readonly NodeProcess[]): Promise<CommandResult> {
  const [, ...args] = line.split(' ')
  const [first] = nodes as [NodeProcess]
  const running = startRdb(args, { env: { REEDBASE_DATA_DIR: first.dataDir } })
  if (isStream(line)) {
    await until(`"${line}" to begin`, async () => {
      // A line in the log.
      await first.rdb(['peers:deny', '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'])
      return running.stdoutSoFar() !== ''
    })
    running.child.kill('SIGINT')
  }
  return await running.ended
}

beforeAll(async () => {
  mesh = await TestMesh.create()
  const nodes = await mesh.startAll(['db1', 'db2', 'db3'])
  for (const line of blocks.filter(({ kind }) => kind === 'sh').flatMap(({ lines }) => lines)) {
    const member = /^rdb members:force-leave (\w+)$/.exec(line)?.[1]
    const victim = nodes.find(({ name }) => name === member)
    if (victim !== undefined) {
      victim.child.kill('SIGKILL')
      await until(`${victim.name} to have failed`, async () =>
        (await nodes[0]?.members())?.some(
          ({ name, state }) => name === victim.name && state === 'failed',
        ),
      )
    }
    results.set(line, await run(line, nodes))
  }
})
afterAll(() => mesh.stop())

const columnsOf = (lines: readonly string[]): string[] =>
  lines
    .find((line) => line.startsWith('│'))
    ?.split('│')
    .map((title) => title.trim())
    .filter((title) => title !== '') ?? []

/** Commands that succeed may still say what to do next. */
const withoutNextStep = (stderr: string): string => stderr.replace(/^next: .*\n/gm, '')

describe('members in docs/guides/administrator.md', () => {
  it('its commands do what they are shown to do', () => {
    expect(results.size).toBeGreaterThan(10)
    expect([...results.keys()].filter((line) => !line.startsWith('rdb '))).toEqual([])
    for (const [line, { code, stderr }] of results)
      expect([
        line,
        isStream(line) ? [0, 130].includes(code ?? -1) : code,
        withoutNextStep(stderr),
      ]).toEqual([line, isStream(line) ? true : 0, ''])
    expect(results.get('rdb members --state failed,suspect')?.stdout).toMatch(/\n\d members?\n$/)
    expect(results.get('rdb members --zone default --database numbers')?.stdout).toContain(
      '3 members\n',
    )
  })

  it('its tables have the columns of the real ones', () => {
    let tables = 0
    for (const [index, { kind, lines }] of blocks.entries()) {
      const [command = ''] = blocks[index - 1]?.lines ?? []
      if (kind !== 'text' || columnsOf(lines).length === 0) continue
      tables++
      expect([command, columnsOf(results.get(command)?.stdout.split('\n') ?? [])]).toEqual([
        command,
        columnsOf(lines),
      ])
    }
    expect(tables).toBe(1)
  })

  it('its sentences have the form of the real ones', () => {
    expect(results.get('rdb rtt db2 db3')?.stdout).toMatch(
      /^db2 – db3: (?:≈\S+ ±\d+% estimated from coordinates|not measured by this node, and a coordinate is still missing)\n$/,
    )
    expect(results.get('rdb members --watch')?.stdout).toMatch(
      /^\d\d:\d\d:\d\d\.\d{3} member-joined {4}db1 is this node, alive\n/,
    )
    expect(results.get('rdb status')?.stdout).toMatch(/\nQuorum: .*\nHealth: /)
  })
})
