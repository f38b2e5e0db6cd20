/** An archive in a folder meets a returning primary, the loss of its drive, and restored nodes. */
import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { errorMessage } from '../../../src/base/errors.ts'
import type { HistoryView } from '../../../src/databases/archive/moments.ts'
import type { ArchiveView } from '../../../src/databases/views.ts'
import {
  type CommandResult,
  type NodeProcess,
  runRdb,
  TestMesh,
  until,
} from '../../../test/support/processes/nodes.ts'

/** Returns the first violation, if there is one. */
export async function runMoves(): Promise<string[]> {
  const mesh = await TestMesh.create()
  process.on('exit', () => {
    for (const { child } of mesh.nodes) child.kill('SIGKILL')
  })
  try {
    await move(mesh)
    return []
  } catch (error) {
    return [errorMessage(error)]
  } finally {
    await mesh.stop()
  }
}

async function move(mesh: TestMesh): Promise<void> {
  const pathOf = (name: string): string => join(mesh.folder, name)
  const [url, file, backup] = [pathOf('mount'), pathOf('shop.duckdb'), pathOf('one.tar')]
  const start = async (name: string, ...databaseArgs: string[]): Promise<NodeProcess> => {
    const seeds = mesh.nodes.flatMap(({ hasExited, runtime }) =>
      hasExited ? [] : (runtime?.udp ?? []),
    )
    const node = await mesh.start(name, {
      databaseArgs,
      seeds,
      args: ['--alert', 'archiveBehind,for=1s'],
    })
    await node.ready()
    return node
  }
  const histories = async (): Promise<string[]> =>
    (JSON.parse(await outputOf(runRdb(['archive:list', url, '--json']))) as HistoryView[]).map(
      ({ history }) => history,
    )
  const expectRows = async (history: string, expected: string): Promise<void> => {
    await rm(file, { force: true })
    await outputOf(runRdb(['archive:restore', url, file, '--history', history]))
    const rows = await rowsIn(file)
    if (rows !== expected) throw new Error(`${history} has the rows ${rows}, not ${expected}`)
  }

  // Only the second node has the setting. The first must keep it over a restart and in its backup.
  let one = await start('one')
  await outputOf(one.rdb(['db:create', 'shop']))
  await query(one, 'CREATE TABLE t AS SELECT 1 AS n')
  let two = await start('two', '--follow', `shop,archive=${url}`)
  await promote(two)
  await promote(one)
  await outputOf(one.rdb(['backup', backup]))

  await stop(two)
  await rename(url, pathOf('drive'))
  await mkdir(url)
  two = await start('two', '--follow', 'shop')
  await untilAlert(two, 'finds no archive')
  await query(one, 'INSERT INTO t VALUES (2)')
  await untilAlert(one, 'has lost')
  await stop(one)
  one = await start('one')
  await untilAlert(one, 'has lost')
  if ((await readdir(url)).length > 0) throw new Error('a node wrote to the empty mount point')
  await rename(pathOf('drive'), url)
  await promote(two)
  await stop(one)
  await stop(two)
  await expectRows('shop', '1,2')
  const [first = ''] = await histories()

  await rm(one.dataDir, { recursive: true })
  await outputOf(one.rdb(['restore', backup]))
  one = await start('one')
  await untilAlert(one, 'newer than the database')
  await query(one, 'INSERT INTO t VALUES (3)')
  await stop(one)
  await expectRows((await histories()).find((id) => id !== first) ?? first, '1,3')

  // A node that serves the newest state of a history has no reason for an alert.
  await expectRows(first, '1,2')
  const three = await start('three', '--db', `shop=${file},role=primary,archive=${url}`)
  await untilCurrent(three)

  for (const history of await histories())
    for (const name of await readdir(join(url, history, 'blocks')))
      await rm(join(url, history, 'blocks', name))
  await until('the alert of lost blocks', async () =>
    (await archiveAt(three))?.problem?.reason.includes('lost objects'),
  )
  await rm(join(three.dataDir, 'copies/shop/archive.json'))
  await untilCurrent(three)
}

async function promote(node: NodeProcess): Promise<void> {
  await until(
    `the writes at ${node.name}`,
    async () => (await node.rdb(['db:promote', 'shop'])).code === 0,
  )
  await untilCurrent(node)
}

async function archiveAt(node: NodeProcess): Promise<ArchiveView | undefined> {
  return (await node.status()).databases[0]?.replication?.archive
}

async function untilCurrent(node: NodeProcess): Promise<void> {
  await until(`a current archive at ${node.name}`, async () => {
    const archive = await archiveAt(node)
    return archive?.hasState === true && archive.problem === null
  })
}

async function untilAlert(node: NodeProcess, reason: string): Promise<void> {
  await until(`the alert "${reason}" at ${node.name}`, async () => {
    const hasReason = (await archiveAt(node))?.problem?.reason.includes(reason) === true
    return hasReason && (await node.logOfThisLife()).includes('is behind or fails')
  })
  if ((await archiveAt(node))?.hasState === true)
    throw new Error(`${node.name} calls the archive current, despite "${reason}"`)
}

async function stop({ child, exited }: NodeProcess): Promise<void> {
  child.kill('SIGTERM')
  await exited
}

export function query(node: NodeProcess, sql: string): Promise<string> {
  return outputOf(node.rdb(['db:query', 'shop', sql, '--timeout', '60s']))
}

async function outputOf(command: Promise<CommandResult>): Promise<string> {
  const { code, stdout, stderr } = await command
  if (code !== 0) throw new Error(stderr)
  return stdout
}

async function rowsIn(path: string): Promise<string> {
  const database = await DuckDBInstance.create(path, { access_mode: 'READ_ONLY' })
  const connection = await database.connect()
  const rows = (await connection.runAndReadAll('FROM t ORDER BY n')).getRows()
  connection.closeSync()
  database.closeSync()
  return rows.flat().map(Number).join()
}
