import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)

/** Milliseconds that a new user waits to start a node, join a second one, and query that one. */
export async function timeFirstAnswer(rdbPath: string): Promise<number> {
  // A longer path would not do for the sockets in the runtime folder.
  const cwd = await mkdtemp('/tmp/rdb-')
  await mkdir(join(cwd, 'run'), { mode: 0o700 })
  await mkdir(join(cwd, 'sales'))
  await writeFile(join(cwd, 'sales', 'orders.csv'), 'id,amount\n1,10\n2,20\n')
  // With a runtime folder of their own, `--join local` finds no other node of this user.
  const env = { ...process.env, XDG_RUNTIME_DIR: join(cwd, 'run') }
  const rdb = async (...args: string[]): Promise<void> => {
    await run(process.execPath, [rdbPath, ...args], { cwd, env, timeout: 60_000 })
  }
  const started: string[] = []
  const start = async (name: string, ...flags: string[]): Promise<void> => {
    await rdb('start', './sales', '--name', name, '--background', ...flags)
    started.unshift(name)
  }
  try {
    const startedMs = performance.now()
    await start('first')
    await start('second', '--join', 'local')
    await rdb('db:query', 'SELECT sum(amount) FROM orders', '--node', 'second')
    return performance.now() - startedMs
  } finally {
    for (const name of started) await rdb('stop', '--node', name)
    await rm(cwd, { recursive: true, force: true })
  }
}
