import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { commandNames } from '../../../src/cli/command-names.ts'
import { FakeProcess } from './fake-context.ts'

describe('rdb', () => {
  it.each([[['help', '--all']], [['--help', '--all']], [['--help-all']]])(
    '%j lists all commands on stdout',
    async (args: string[]) => {
      const { code, stdout, stderr } = await new FakeProcess().run(...args)
      expect([code, stderr]).toEqual([0, ''])
      expect(stdout).toContain('Usage: rdb [options] [command]')
      for (const name of [
        'start',
        'db:query',
        'db:nodes',
        'db:latency',
        'db:promote',
        'members',
        'members:force-leave',
        'monitor',
        'rtt',
        'reachability',
        'leave',
        'status',
        'drill',
        'keys:generate',
        'keys:list',
        'version',
      ])
        expect(stdout).toContain(`\n  ${name} `)
    },
  )

  it.each([
    'start',
    'db:query',
    'db:nodes',
    'db:latency',
    'db:promote',
    'members',
    'members:force-leave',
    'monitor',
    'rtt',
    'reachability',
    'leave',
    'status',
    'drill',
    'keys:generate',
    'keys:list',
  ])('%s --help has examples', async (command) => {
    const { code, stdout } = await new FakeProcess().run(command, '--help')
    expect(code).toBe(0)
    expect(stdout).toContain(`Usage: rdb ${command}`)
    expect(stdout).toMatch(new RegExp(`Examples:\n(?:.*\n)*.*rdb ${command}`))
    expect((await new FakeProcess().run('help', command)).stdout).toBe(stdout)
  })

  it('--help has the commands of the README', async () => {
    const readme = readFileSync(new URL('../../../README.md', import.meta.url), 'utf8')
    const used = [...readme.matchAll(/\brdb ([a-z:-]+)/g)].map(([, name = '']) => name)
    const { stdout } = await new FakeProcess().run('--help')
    const isMissing = (name: string): boolean =>
      commandNames.includes(name) && !stdout.includes(`\n  ${name} `)
    expect(used).toContain('start')
    expect(used.filter(isMissing)).toEqual([])
  })

  it('help --all has short groups, and shows the other names of stop', async () => {
    const { stdout } = await new FakeProcess().run('help', '--all')
    const sizes = stdout.split('\n\n').map((group) => group.match(/^ {2}[a-z]/gm)?.length ?? 0)
    expect(Math.max(...sizes)).toBeLessThanOrEqual(15)
    expect(stdout).toMatch(/^ {2}leave +another name for stop$/m)
    expect(stdout).toMatch(/^ {2}db:measure:stop +another name for stop$/m)
  })

  it('start --help has a PostgreSQL example', async () => {
    const { stdout } = await new FakeProcess().run('start', '--help')
    expect(stdout).toMatch(/^ {2}rdb start .*postgres:\/\/.*servers=all&roles=server/m)
  })

  it.each([[['version']], [['--version']], [['-V']], [['--version', 'stop']]])(
    '%j only prints the version',
    async (args: string[]) => {
      expect(await new FakeProcess().run(...args)).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/^rdb \d+\.\d+\.\d+ \(node \d+/) as string,
      })
    },
  )

  it.each([
    [
      ['member'],
      'error: unknown command "member"; did you mean members? (ERR_OPTION_UNKNOWN)\nUsage: rdb <command> [options]\nnext: rdb help --all lists the commands.\n',
    ],
    [
      ['xyzzy'],
      'error: unknown command "xyzzy" (ERR_OPTION_UNKNOWN)\nUsage: rdb <command> [options]\nnext: rdb help --all lists the commands.\n',
    ],
    [
      ['help', 'nosuch'],
      'error: unknown command "nosuch" (ERR_OPTION_UNKNOWN)\nUsage: rdb <command> [options]\nnext: rdb help --all lists the commands.\n',
    ],
    [
      ['help', 'member'],
      'error: unknown command "member"; did you mean members? (ERR_OPTION_UNKNOWN)\nUsage: rdb <command> [options]\nnext: rdb help --all lists the commands.\n',
    ],
    [
      ['members', '--jsn'],
      "error: unknown option '--jsn' (ERR_OPTION_UNKNOWN)\n(Did you mean --json?)\nUsage: rdb members [options]\nnext: rdb members --help\n",
    ],
    [
      ['db:promote'],
      "error: missing required argument 'database' (ERR_OPTION_INVALID)\nUsage: rdb db:promote [options] <database>\nnext: rdb db:promote --help\n",
    ],
    [
      ['db:measure:start', 'users', '--name', 'x'],
      "error: unknown option '--name': put options of rdb start after --, as in -- --name … (ERR_OPTION_UNKNOWN)\nUsage: rdb db:measure:start [options] <database> [start-options...]\nnext: rdb db:measure:start --help\n",
    ],
    [
      ['db:measure:start', 'users', '--nothing'],
      "error: unknown option '--nothing' (ERR_OPTION_UNKNOWN)\nUsage: rdb db:measure:start [options] <database> [start-options...]\nnext: rdb db:measure:start --help\n",
    ],
    [
      ['members', 'x'],
      "error: too many arguments for 'members'. Expected 0 arguments but got 1. (ERR_OPTION_INVALID)\nUsage: rdb members [options]\nnext: rdb members --help\n",
    ],
    [
      ['db:query', 'a', 'SELECT 1', '--format', 'xml'],
      "error: option '--format <format>' argument 'xml' is invalid. Allowed choices are table, json, jsonl, csv, arrow. (ERR_OPTION_INVALID)\nUsage: rdb db:query [options] [database] [sql...]\nnext: rdb db:query --help\n",
    ],
  ])('%j exits with 2 and a usage error', async (args: string[], stderr) => {
    expect(await new FakeProcess().run(...args)).toEqual({ code: 2, stdout: '', stderr })
  })

  it.each([
    ['lease', '"lease"; choose lease:run or lease:list'],
    ['lease --help', '"lease"; choose lease:run or lease:list'],
    ['--no-color tokens', '"tokens"; choose tokens:add, tokens:list or tokens:remove'],
    ['db:routing', '"db:routing"; choose db:routing:config'],
    ['help lease', '"lease"; choose lease:run or lease:list'],
    ['query', '"query"; did you mean db:query?'],
    ['./sales', '"./sales"; to serve that path, put start before it'],
    ['leas', '"leas"; did you mean lease:run or lease:list?'],
    ['lease runn --wait 2s', '"lease runn"; did you mean lease:run?'],
    ['lease:lsit', '"lease:lsit"; did you mean lease:list?'],
    ['users:delete ann', '"users:delete"; choose users:add, users:list, users:password or'],
    ['users remoev ann', '"users remoev"; did you mean users:remove?'],
    ['db:backup shop', '"db:backup"; did you mean db:export (one database) or backup ('],
    ['db:restore', '"db:restore"; did you mean db:recover (an earlier state), archive:restore ('],
    ['db:list', '"db:list"; did you mean db:databases?'],
    ['db list', '"db list"; did you mean db:databases?'],
    ['stpo', '"stpo"; did you mean stop?'],
    // Nearest are leave, restart and settings:unset, which stop or delete something.
    ['live', '"live" ('],
    ['reset', '"reset" ('],
    ['settings:reset', '"settings:reset"; did you mean settings:set?'],
  ])('%s names the commands that may be meant', async (line, text) => {
    const { code, stderr } = await new FakeProcess().run(...line.split(' '))
    expect([code, stderr]).toEqual([2, expect.stringContaining(`error: unknown command ${text}`)])
  })

  it.each(['db routing config', '--no-color db routing:config', 'help db routing config'])(
    '%s takes spaces for colons',
    async (line) => {
      const { stdout } = await new FakeProcess().run(...line.split(' '), '--help')
      expect(stdout).toContain('Usage: rdb db:routing:config ')
    },
  )

  it('prints a known error in two lines and exits with its code', async () => {
    const process = new FakeProcess({
      control: () => {
        throw new MeshError('ERR_NO_NODE', 'no node runs on /nil/.reedbase')
      },
    })
    expect(await process.run('members')).toEqual({
      code: 3,
      stdout: '',
      stderr:
        'error: no node runs on /nil/.reedbase (ERR_NO_NODE)\nnext: Start a node with rdb start, restart the last one with rdb restart, or point --data-dir at a running one.\n',
    })
  })

  it('prints a stack only with REEDBASE_DEBUG=1', async () => {
    const fail = (): never => {
      throw new TypeError('boom')
    }
    const quiet = await new FakeProcess({ control: fail }).run('status')
    expect(quiet).toMatchObject({
      code: 70,
      stderr:
        'error: boom (ERR_INTERNAL)\nnext: Report it with the log of the node. Set REEDBASE_DEBUG=1 to see where it happened.\n',
    })
    const loud = await new FakeProcess({ control: fail, env: { REEDBASE_DEBUG: '1' } }).run(
      'status',
    )
    expect(loud.stderr).toContain('TypeError: boom\n    at ')
  })

  it('exits silently if the reader closes stdout', async () => {
    expect(await new FakeProcess({ closesAfterWrites: 0 }).run('version')).toEqual({
      code: 0,
      stdout: '',
      stderr: '',
    })
  })

  it.each([
    [['members'], {}, '/nil/.reedbase'],
    [['members', '--data-dir', 'a'], { REEDBASE_DATA_DIR: '/b' }, '/nil/a'],
    [['members'], { REEDBASE_DATA_DIR: '/b' }, '/b'],
  ])(
    '%j with %j asks the node on %s',
    async (args: string[], env: Record<string, string>, dataDir) => {
      const targets: string[] = []
      await new FakeProcess({
        env,
        control: (_, target) => {
          targets.push(target.dataDir)
          return []
        },
      }).run(...args)
      expect(targets).toEqual([dataDir])
    },
  )
})
