/** What a data folder carries from one run of its node to the next. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { lostAddressFinding } from '../../../src/cli/commands/doctor/network-checks.ts'
import { lastStart } from '../../../src/cli/node-process/last-start.ts'
import { startFileOf } from '../../../src/cli/node-process/start-file.ts'
import { silentLog } from '../../../src/base/log.ts'
import { parseOwnOptions } from '../../../src/node/config/options.ts'
import { startOperatedNode } from '../../../src/node/start-operated-node.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { writeStartFile } from '../../../src/node/restarts/start-file.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-boot-'))
})
afterEach(() => rm(folder, { recursive: true }))

it("takes secrets from the caller's shell, but not another PostgreSQL server", async () => {
  const sources = { env: { PGHOST: 'first' }, cwd: folder, dataDir: folder }
  await writeStartFile(folder, startFileOf({}, sources))
  const { env } = await lastStart(folder, { PGHOST: 'other', PGPORT: '6002', PGPASSWORD: 'secret' })
  expect(env).toEqual({ PGHOST: 'first', PGPASSWORD: 'secret' })
})

it('keeps the port that has replaced a taken default port', async () => {
  // Another port stands in for 7400, which other tests use.
  const off = { listen: 'off' }
  const settings = { listen: `127.0.0.1:${await freePort()}`, http: off, postgres: off }
  const start = (name: string) => {
    const { options } = parseOwnOptions({ ...settings, name, dataDir: name }, folder)
    return startOperatedNode({ ...options, isListenGiven: false }, { log: silentLog })
  }
  const [first, second] = [await start('first'), await start('second')]
  const { udp } = second.status().listen
  await first.stop('reboot')
  await second.stop('reboot')
  const again = await start('second')
  const { listen } = again.status()
  await again.stop('done')
  expect(listen.udp).toBe(udp)
})

it.each(['203.0.113.5:7500', '127.0.0.1:7500'])(
  'reports a lost address of a node on %s',
  async (bound) => {
    const finding = await lostAddressFinding({ host: '203.0.113.5', port: 7500 }, bound)
    expect(finding?.remedy).toContain('rdb restart --listen 0.0.0.0:7500')
  },
)
