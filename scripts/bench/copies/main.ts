/** The speed and the cost of following a DuckDB file, beside one TLS connection and rsync. */
import { copyFile, mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { positive, readFlags, refuse } from '../../flags.ts'
import { FLAGS, FLAGS_USAGE, rowsOf, runBesideRelease, startBoth } from '../beside-release.ts'
import { hasProcessFigures } from '../node-process-figures.ts'
import { copyOverTls, hasRsync, patchWithRsync } from './peers.ts'
import { Site } from './site.ts'

const usage = `npm run bench -- copies [flags]

Follows a DuckDB file. Needs 16 times its size in the temporary folder, and uses rsync if it exists.
${FLAGS_USAGE}
  --megabytes N    size of the file (default 200)`
const { values: flags } = readFlags(usage, {
  options: { ...FLAGS, megabytes: { type: 'string', default: '200' } },
})
if (!hasProcessFigures) refuse('this bench needs Linux, because it reads CPU time from /proc')

/** A row of `events` takes about this much of the file. Its values do not compress. */
const ROW_BYTES = 27
const ROWS = Math.round((positive('megabytes', flags.megabytes) * 1e6) / ROW_BYTES)
const SCHEMA = `CREATE TABLE events AS SELECT id, (hash(id) % 1000)::INTEGER AS kind,
    hash(id, 1) AS a, hash(-id - 1) AS b, hash(id * 3 + ${ROWS}) AS c FROM range(${ROWS}) AS r(id);
  CREATE TABLE marks (n INTEGER); CHECKPOINT`
const CHANGE = `UPDATE events SET kind = kind + 1, a = hash(a), b = hash(b), c = hash(c)
  WHERE id >= ${Math.round(0.5 * ROWS)} AND id < ${Math.round(0.51 * ROWS)}`

async function changedMegabytes(site: Site): Promise<number> {
  const before = await site.receivedBytes()
  await site.change(CHANGE)
  return ((await site.receivedBytes()) - before) / 1e6
}

await runBesideRelease(flags, async (checkouts, cleanUp) => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-bench-'))
  cleanUp.defer(() => rm(folder, { recursive: true }))
  const [file, spare] = [join(folder, 'shop.duckdb'), join(folder, 'spare')]
  const instance = await DuckDBInstance.create(file)
  const connection = await instance.connect()
  await connection.run(SCHEMA)
  connection.closeSync()
  instance.closeSync()
  const kilobytes = (await stat(file)).size / 1e3
  const firstCopy = async (checkout: string): Promise<number> => {
    await using round = new AsyncDisposableStack()
    const site = await Site.start(checkout, file, round)
    return kilobytes / (await site.follow())
  }
  const tls = async (): Promise<number> =>
    kilobytes / (await copyOverTls(file, spare).finally(() => rm(spare)))
  const unfollowed = await Site.start(checkouts.current, file, cleanUp)
  const rsync = async (): Promise<number> => {
    await copyFile(unfollowed.path, spare)
    await unfollowed.change(CHANGE)
    return (await patchWithRsync(unfollowed.path, spare)) / 1e6
  }
  const sites = await startBoth(checkouts, async (checkout) => {
    const site = await Site.start(checkout, file, cleanUp)
    await site.follow()
    await site.follow()
    return site
  })
  const row = rowsOf(sites)
  return [
    ...[false, true].map((isSteady) =>
      row(
        `the primary's CPU for a commit, ${isSteady ? 'at 10 a second' : 'back to back'}`,
        'ms',
        (site) => site.commitCpuMs(isSteady),
        { 'without followers': () => unfollowed.commitCpuMs(isSteady) },
      ),
    ),
    row('from a commit to its row', 'ms', (site) => site.commitToRowMs()),
    row('an update of 1 % of the rows', 'MB', changedMegabytes, hasRsync() ? { rsync } : {}),
    rowsOf(checkouts)('first copy', 'MB/s', firstCopy, { TLS: tls }),
  ]
})
