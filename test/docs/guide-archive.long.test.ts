/** Runs docs/guides/archive.md and the production guide's recipe, with a folder for the bucket. */
import { execFile } from 'node:child_process'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { guideBlocks } from '../support/processes/guide-shell.ts'
import { TestMesh, until } from '../support/processes/nodes.ts'

const [turnOn, ...others] = await guideBlocks('docs/guides/archive.md')
const recipe = (await guideBlocks('docs/guides/production.md')).filter(
  ({ section }) => section === 'Undo a mistake',
)

it('brings deleted rows back, and keeps those that were written since', async () => {
  const mesh = await TestMesh.create()
  onTestFinished(() => mesh.stop())
  const node = await mesh.start('one', { databaseArgs: [] })
  await node.ready()
  const run = async (script = ''): Promise<string> => {
    const filled = script
      .replaceAll('s3://backups', mesh.folder)
      .replaceAll('/var/lib/reedbase-mesh', node.dataDir)
    const rdb = `rdb() { "${process.execPath}" "${resolve('bin/rdb.js')}" "$@"; }`
    const env = { ...process.env, REEDBASE_DATA_DIR: node.dataDir }
    return (
      await promisify(execFile)('bash', ['-ec', `${rdb}\n${filled}`], {
        cwd: join(mesh.folder, 'one'),
        env,
      })
    ).stdout
  }
  await run(turnOn?.script)
  await run(
    `rdb db:query shop "CREATE TABLE orders AS FROM (VALUES (1, 'tea'), (2, 'milk')) AS t(id, item)"`,
  )
  const writtenMs = Date.now()
  await until('the archive', async () => {
    const askedMs = Date.now()
    return (
      askedMs - ((await node.status()).databases[0]?.replication?.archive?.ageMs ?? Infinity) >
      writtenMs
    )
  })
  const moment = new Date().toISOString()
  await run(
    `rdb db:query shop "DELETE FROM orders"; rdb db:query shop "INSERT INTO orders VALUES (3, 'rice')"`,
  )
  for (const { script } of [...recipe, ...others])
    await run(script.replace('--at 10m', `--at ${moment}`))
  expect(await run('rdb db:query shop "SELECT item FROM orders ORDER BY id" --format csv')).toBe(
    'item\ntea\nmilk\nrice\n',
  )
})
