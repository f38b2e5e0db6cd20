/** Holds every command of the table to the same flags for the same things. */
import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { commandNames } from '../../../src/cli/command-names.ts'
import { FakeProcess } from './fake-context.ts'

/** Commands whose output is a script, or that of another program. */
const withoutJson = ['completion', 'lease:run']
const withoutNode = [
  'archive:list',
  'archive:restore',
  'archive:verify',
  'completion',
  'db:convert',
  'version',
]

async function helpOf(name: string): Promise<{ usage: string; flags: string[] }> {
  const { stdout } = await new FakeProcess().run(name, name === 'start' ? '--help-all' : '--help')
  const flags = [...stdout.matchAll(/^ {2}(-[\w-]+(?:, --[\w-]+)?)/gm)].map(([, flag = '']) => flag)
  return { usage: stdout.split('\n')[0] ?? '', flags }
}

const helps = new Map(
  await Promise.all(commandNames.map(async (name) => [name, await helpOf(name)] as const)),
)

function noNode(): never {
  throw new MeshError('ERR_NO_NODE', 'no node runs')
}

describe('flags of all commands', () => {
  it.each([...helps])('%s has --json, --data-dir and --database where they apply', (name, help) => {
    const flags = help.flags.flatMap((flag) => flag.split(', '))
    expect(flags.includes('--json')).toBe(!withoutJson.includes(name))
    expect(flags.includes('--data-dir')).toBe(!withoutNode.includes(name))
    if (/[<[]database/.test(help.usage) || flags.includes('--db'))
      expect(flags).toContain('--database')
  })

  it('gives a letter one meaning, and a flag the same letter everywhere', () => {
    const all = new Set([...helps.values()].flatMap(({ flags }) => flags))
    const pairs = [...all].filter((flag) => /^-\w, /.test(flag)).map((flag) => flag.split(', '))
    expect(new Set(pairs.map(([letter]) => letter)).size).toBe(pairs.length)
    expect(pairs.filter(([, long = '']) => all.has(long))).toEqual([])
  })

  it.each([
    ['db:nodes shop', 'db:nodes --database shop'],
    ['db:tables shop orders', 'db tables orders --database=shop'],
    ['db:promote shop', '--no-color db:promote --database shop'],
    ['db:explain-route shop CHECKPOINT', 'db:explain-route CHECKPOINT --database shop'],
    ['db:query shop CHECKPOINT', 'db:query --database shop CHECKPOINT'],
    ['db:query shop ? -p --database', 'db:query ? -p --database --database shop'],
  ])('rdb %s asks the same as rdb %s', async (...lines) => {
    const [asArgument, asFlag] = await Promise.all(
      lines.map(async (line) => {
        const process = new FakeProcess({ control: noNode, query: noNode })
        await process.run(...line.split(' '))
        return JSON.stringify([process.requests, process.queries])
      }),
    )
    expect(asFlag).toContain('"database":"shop"')
    expect(asFlag).toBe(asArgument)
  })

  it.each([
    [['db:query', '--database', 'DROP TABLE a'], 'Name a database'],
    [['db:nodes', '--database', 'a', '--database', 'b'], 'Name only one database'],
    [['db:nodes', 'a', '--database', 'b'], 'too many arguments'],
    [['db:nodes', '--database'], 'argument missing'],
    [['db:query', 'a', 'SELECT 1', '--json', '--format', 'csv'], 'cannot be used with'],
  ])('refuses %j', async (args, text) => {
    const { code, stderr } = await new FakeProcess().run(...args)
    expect([code, stderr]).toEqual([2, expect.stringContaining(text)])
  })
})

describe('the help of rdb', () => {
  it.each([[[]], [['--help']], [['-h']], [['help']]])('%j fits on one screen', async (args) => {
    const { code, stdout } = await new FakeProcess().run(...args)
    const lines = stdout.split('\n')
    expect([code, lines.filter((line) => line.length > 80)]).toEqual([0, []])
    expect(lines.length).toBeLessThanOrEqual(24)
    expect(stdout).toContain('\n  db:query ')
    expect(stdout).toContain('rdb help --all')
  })

  it('lists every command with --all', async () => {
    const { stdout } = await new FakeProcess().run('help', '--all')
    expect(commandNames.filter((name) => !stdout.includes(`\n  ${name} `))).toEqual([])
  })
})
