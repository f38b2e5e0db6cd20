/** Every command that an alert or `rdb doctor` advises parses where no node runs. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { FakeProcess } from '../../cli/fake-context.ts'

const src = join(import.meta.dirname, '../../../../src')
const sources = [
  'monitoring/alerts/**/*.ts',
  'cli/commands/doctor/*-checks.ts',
  'cli/output/path-problem.ts',
  'databases/replication/{follow-error,takeover/writer-lease}.ts',
]
const commands = new Set(
  globSync(sources, { cwd: src }).flatMap((file) => {
    const code = readFileSync(join(src, file), 'utf8')
      .replaceAll(/^\s*(?:\/\*|\*|\/\/).*$/gm, '')
      .replaceAll(/\$\{[^{}]*\}/g, 'NAME')
    return Array.from(
      code.matchAll(/\brdb ([a-z].*?)(?=\.?['`$]|[.;,] )/g),
      ([, line = '']) => line,
    )
  }),
)
/** These act without a node, so only their help is read. */
const ACTING = /^(?:start|restart|doctor|keys:generate|db:(?:measure:restart|follow|unfollow))\b/
const noNode = (): never => {
  throw new MeshError('ERR_NO_NODE', 'no node runs here')
}

it('finds the commands', () => {
  expect(commands.size).toBeGreaterThan(20)
})

it.each([...commands])('rdb %s', async (line) => {
  const [name = '', ...args] = line.split(' ')
  const run = (...words: string[]) =>
    new FakeProcess({ control: noNode, query: noNode }).run(...words)
  const { code, stdout, stderr } = await run(name, ...(ACTING.test(line) ? ['--help'] : args))
  expect([0, 3], stderr).toContain(code)
  if (!ACTING.test(line)) return
  const help = name === 'restart' ? stdout + (await run('start', '--help-all')).stdout : stdout
  expect(args.filter((arg) => arg.startsWith('--') && !help.includes(arg))).toEqual([])
})
