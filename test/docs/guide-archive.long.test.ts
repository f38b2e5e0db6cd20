/** Runs docs/guides/archive.md and the production guide's recipe, with a folder for the bucket. */
import { expect, it, onTestFinished } from 'vitest'
import { freePort } from '../support/processes/free-port.ts'
import { guideBlocks, GuideShell } from '../support/processes/guide-shell.ts'
import { TestMesh, until } from '../support/processes/nodes.ts'
import { postgresBin } from '../support/processes/postgres.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const [turnOn, ...others] = await guideBlocks('docs/guides/archive.md')
const recipe = (await guideBlocks('docs/guides/production.md')).filter(
  ({ section }) => section === 'Undo a mistake',
)
const MIGRATION = 'CREATE TABLE orders (id serial PRIMARY KEY, item text)'
const insert = (item: string): string => `INSERT INTO orders (item) VALUES ('${item}')`

it.skipIf(postgresBin === null).each([
  [
    'deleted rows, beside newer ones',
    `DELETE FROM orders; ${insert('rice')}`,
    '1|tea\n2|rice\n3|salt\n',
  ],
  ['a dropped table', `DROP TABLE orders; ${MIGRATION}`, '1|tea\n2|salt\n'],
])('brings back %s', async (_, mistake, rows) => {
  const mesh = await TestMesh.create()
  onTestFinished(() => mesh.stop())
  const port = await freePort()
  const node = await mesh.start('one', {
    databaseArgs: [],
    args: ['--postgres-listen', `127.0.0.1:${port}`],
  })
  await node.ready()
  const shell = await GuideShell.create({
    folder: mesh.folder,
    dataDir: node.dataDir,
    replacements: [
      ['-p 7432', `-p ${port}`],
      ['s3://backups', mesh.folder],
      ['/var/lib/reedbase-mesh', node.dataDir],
    ],
  })
  const run = async (script = ''): Promise<string> => {
    const { code, stdout, stderr } = await shell.run(script)
    expect(code, `${script}\n${stderr}`).toBe(0)
    return stdout
  }
  const sql = (text: string) => run(`psql -XAtq -h 127.0.0.1 -p 7432 shop -c "${text}"`)

  await run(turnOn?.script)
  await sql(`${MIGRATION}; ${insert('tea')}`)
  const writtenMs = Date.now()
  await until('the archive', async () => {
    const askedMs = Date.now()
    const ageMs = (await node.status()).databases[0]?.replication?.archive?.ageMs ?? Infinity
    return askedMs - ageMs > writtenMs
  })
  const moment = new Date().toISOString()
  await sql(mistake)
  for (const { script } of [...recipe, ...others])
    await run(script.replace('--at 10m', `--at ${moment}`))
  await sql(insert('salt'))
  expect(await sql('SELECT * FROM orders ORDER BY id')).toBe(rows)
})
