/**
 * Runs a new user's first commands in an empty folder with the package installed. They run in a
 * shell, which finds `rdb` as after a global installation.
 */
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterEach, beforeEach, expect, it } from 'vitest'

const rdbPath = fileURLToPath(new URL('../../../bin/rdb.js', import.meta.url))
const run = promisify(execFile)
let folder: string

beforeEach(async () => {
  // A longer path would not do for the sockets in the runtime folder.
  folder = await mkdtemp('/tmp/rdb-')
  await mkdir(join(folder, 'run'), { mode: 0o700 })
  await mkdir(join(folder, 'bin'))
  await symlink(rdbPath, join(folder, 'bin', 'rdb'))
})
afterEach(async () => {
  await rm(folder, { recursive: true, force: true })
})

async function type(line: string, cwd: string): Promise<string> {
  const PATH = `${join(folder, 'bin')}:${join(process.execPath, '..')}:${process.env['PATH'] ?? ''}`
  const env = { ...process.env, PATH, XDG_RUNTIME_DIR: join(folder, 'run'), NO_COLOR: '1' }
  return (await run('sh', ['-c', line], { cwd, env })).stdout
}

async function createData(name: string): Promise<string> {
  const cwd = join(folder, name)
  await mkdir(join(cwd, 'sales'), { recursive: true })
  await writeFile(join(cwd, 'sales', 'orders.csv'), 'id,amount\n1,10\n2,20\n')
  return cwd
}

/** The name of a node, as the command that started it prints it. */
function nameIn(output: string): string {
  const [, name = ''] = /^(\S+) serves sales in the background/m.exec(output) ?? []
  expect(name).not.toBe('')
  return name
}

async function stop(names: readonly string[], cwd: string): Promise<void> {
  for (const name of names) await type(`rdb stop --node ${name}`, cwd)
}

it('gets the first answer of a second node with three commands', async () => {
  const cwd = await createData('here')
  const first = nameIn(await type('rdb start ./sales --background', cwd))
  const second = nameIn(await type('rdb start ./sales --join local --background', cwd))
  const answer = await type(
    `rdb db:query "SELECT sum(amount) AS total FROM orders" --node ${second}`,
    cwd,
  )
  expect(JSON.parse(answer)).toEqual({ total: 30 })
  const members = JSON.parse(await type(`rdb members --json --node ${second}`, cwd)) as unknown[]
  expect(members).toHaveLength(2)
  await stop([second, first], cwd)
})

it('says why a database does not answer, at the start and in the status', async () => {
  const cwd = await createData('here')
  // No server has its socket in this folder.
  const url = `postgres://mesh@/users?host=${folder}&server=all`
  const started = await type(`rdb start ./sales --db 'users=${url}' --background 2>&1`, cwd)
  const status = await type('rdb status', cwd)
  await stop([nameIn(started)], cwd)
  expect(started).toMatch(
    /^warning: users: The database server of users does not answer: .*\n {2}next: /m,
  )
  expect(started).toMatch(/^warning: .* server, which has no effect\. Did you mean servers\?$/m)
  expect(status).toContain('sales (read-only, duckdb)')
  expect(status).toMatch(/users: The database server of users does not answer: .*\. Start the /)
})

it('keeps a data folder of the default name out of git, and no other', async () => {
  const cwd = await createData('here')
  const first = nameIn(await type('rdb start ./sales --background', cwd))
  const second = nameIn(await type('rdb start ./sales --join local --background', cwd))
  const third = nameIn(
    await type('rdb start ./sales --name third --data-dir own --background', cwd),
  )
  await stop([third, second, first], cwd)
  const untracked = await type('git init -q && git status --porcelain', cwd)
  expect(untracked).toBe('?? own/\n?? sales/\n')
})

it('joins with the printed line, and again after a restart', async () => {
  const [one, two] = [await createData('one'), await createData('two')]
  await type('rdb keys:generate', one)
  await type('rdb start ./sales --name first --background', one)
  const line = (await type('rdb invite', one)).trim()
  await type(`${line} --name second --background`, two)
  const keys = (cwd: string): Promise<string> => type('rdb keys:list', cwd)
  expect(await keys(two)).toBe(await keys(one))
  const query = 'rdb db:query "SELECT count(*) AS n FROM orders" --node second'
  expect(JSON.parse(await type(query, two))).toEqual({ n: 2 })
  await type('rdb db:measure:restart', two)
  expect(JSON.parse(await type(query, two))).toEqual({ n: 2 })
  await expect(type(`${line} --name third`, await createData('three'))).rejects.toMatchObject({
    stderr: expect.stringContaining('each admits one') as string,
  })
  await stop(['second', 'first'], one)
})
