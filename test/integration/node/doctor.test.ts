/** Seeds with another key or label: doctor names the reason, and its remedy works. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { addKey } from '../../../src/mesh/membership/keys/keyring-file.ts'
import type { Finding } from '../../../src/cli/commands/doctor/finding.ts'
import { networkFindings } from '../../../src/cli/commands/doctor/network-checks.ts'
import { loadNodeConfiguration } from '../../../src/node/config/options.ts'
import type { InspectedNode } from '../../../src/node/mesh-node.ts'
import { startNode } from '../../../src/node/node.ts'
import { silentLog } from '../../support/log.ts'

const key = new Uint8Array(32).fill(1)
let folder: string
let seed: InspectedNode
let address: string

const optionsOf = (dataDir: string, flags: object = {}) =>
  loadNodeConfiguration({
    flags: { dataDir, listen: '127.0.0.1:0', 'http.listen': 'off', ...flags },
    env: {},
    cwd: folder,
  }).options

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-doctor-seed-'))
  await addKey(join(folder, 'seed'), key, { use: true })
  seed = await startNode(optionsOf('seed'), { log: silentLog })
  address = seed.inspection.status().listen.udp
})
afterAll(async () => {
  await seed.stop('the test ends')
  await rm(folder, { recursive: true })
})

const seedFinding = async (dataDir: string, flags: object = {}): Promise<Finding | undefined> =>
  (await networkFindings(optionsOf(dataDir, { seeds: [address], ...flags }))).find(({ text }) =>
    text.includes(`the seed ${address}`),
  )

it('is let in with the same key and label', async () => {
  await addKey(join(folder, 'same'), key, { use: true })
  expect(await seedFinding('same')).toMatchObject({ level: 'ok' })
})

it.each([
  ['no key', null, {}, 'asks for a cluster key', 'rdb invite'],
  [
    'another key',
    new Uint8Array(32).fill(2),
    {},
    'holds no cluster key of this node',
    'rdb invite',
  ],
  ['another label', key, { cluster: 'other' }, 'a node of another cluster', '--cluster'],
])('reports %s', async (name, ownKey, flags, text, remedy) => {
  const dataDir = name.replace(' ', '-')
  if (ownKey === null) await mkdir(join(folder, dataDir), { mode: 0o700 })
  else await addKey(join(folder, dataDir), ownKey, { use: true })
  expect(await seedFinding(dataDir, flags)).toMatchObject({
    level: 'fail',
    text: expect.stringContaining(text) as string,
    remedy: expect.stringContaining(remedy) as string,
  })
})
