/** Starts nodes with wrong files and addresses, and compares each error with what doctor finds. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { examineFolder } from '../../../src/cli/commands/doctor/folder-checks.ts'
import { portFindings } from '../../../src/cli/commands/doctor/network-checks.ts'
import { MeshError } from '../../../src/base/errors.ts'
import { loadNodeConfiguration } from '../../../src/node/config/options.ts'
import { checkStart } from '../../../src/node/check-start.ts'
import { startOperatedNode } from '../../../src/node/start-operated-node.ts'
import { silentLog } from '../../support/log.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../servers/loopback-certificate.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-wrong-'))
  await mkdir(join(folder, 'data'), { mode: 0o700 })
  await writeFile(join(folder, 'cert.pem'), CERTIFICATE)
  await writeFile(join(folder, 'key.pem'), CERTIFICATE_KEY, { mode: 0o600 })
})
afterEach(() => rm(folder, { recursive: true, force: true }))

const folderContent = Symbol('folder')
const contents: ReadonlyArray<readonly [string, string | Buffer | symbol | null]> = [
  ['a missing file', null],
  ['a folder', folderContent],
  ['an empty file', ''],
  ['a binary file', Buffer.from([0, 255, 254, 0, 1, 2, 3, 200, 128, 10, 0])],
  ['a JSON list', '[1, 2]'],
  ['a line of text', 'short\n'],
]

async function put(path: string, content: string | Buffer | symbol | null): Promise<void> {
  if (typeof content === 'symbol') await mkdir(path)
  else if (content !== null) await writeFile(path, content, { mode: 0o600 })
}

/** Returns the error code of a start, and whether doctor refuses the same options. */
async function outcome(
  flags: Readonly<Record<string, unknown>>,
): Promise<{ readonly start: string | null; readonly isRefused: boolean }> {
  const codeOf = (error: unknown): string =>
    error instanceof MeshError ? error.code : `an unexpected error: ${String(error)}`
  const given = { dataDir: 'data', listen: '127.0.0.1:0', 'http.listen': 'off', ...flags }
  let options
  try {
    ;({ options } = loadNodeConfiguration({ flags: given, env: {}, cwd: folder }))
  } catch (error) {
    // Doctor reads the options by the same function.
    return { start: codeOf(error), isRefused: true }
  }
  const problems = await checkStart(options, { connects: true })
  const findings = [
    ...(await examineFolder(options.dataDir)).findings,
    ...(await portFindings(options.listen)),
  ]
  const isRefused =
    problems.some((problem) => problem.isRefusal) || findings.some(({ level }) => level === 'fail')
  try {
    const node = await startOperatedNode(options, { log: silentLog })
    await node.stop('the test ends')
    return { start: null, isRefused }
  } catch (error) {
    return { start: codeOf(error), isRefused }
  }
}

const http = { 'http.listen': '127.0.0.1:0' }
/** A missing file of the data folder is created. */
const createdIfMissing = /^data\//

describe.each(contents)('%s', (name, content) => {
  it.each<[string, Readonly<Record<string, unknown>>, string | null]>([
    ['wrong', { ...http, 'http.tokenFile': 'wrong' }, 'ERR_OPTION_INVALID'],
    ['wrong', { ...http, 'http.tlsCert': 'wrong', 'http.tlsKey': 'key.pem' }, 'ERR_OPTION_INVALID'],
    [
      'wrong',
      { ...http, 'http.tlsCert': 'cert.pem', 'http.tlsKey': 'wrong' },
      'ERR_OPTION_INVALID',
    ],
    ['wrong', { config: 'wrong' }, name === 'an empty file' ? null : 'ERR_CONFIG_FILE'],
    [
      'wrong.duckdb',
      { databases: ['x=wrong.duckdb'] },
      name === 'a folder' ? null : 'ERR_DATABASE_PATH',
    ],
    [
      'wrong',
      { dataDir: 'wrong' },
      ['a folder', 'a missing file'].includes(name) ? null : 'ERR_DATA_DIR_UNUSABLE',
    ],
    ['data/identity.key', {}, 'ERR_KEY_FILE_DAMAGED'],
    ['data/keyring', {}, 'ERR_KEYRING_DAMAGED'],
    ['data/peers.json', {}, 'ERR_DATA_DIR_UNUSABLE'],
    ['data/http-tokens.json', http, 'ERR_DATA_DIR_UNUSABLE'],
    ['data/members.json', {}, null],
    ['data/primaries.json', {}, null],
    ['data/joined', {}, null],
  ])('as %s with %j', async (path, flags, code) => {
    await put(join(folder, path), content)
    const expected = content === null && createdIfMissing.test(path) ? null : code
    expect(await outcome(flags)).toEqual({ start: expected, isRefused: expected !== null })
  })
})

it.each([
  { listen: '127.0.0.1:99999' },
  { listen: 'a b:1' },
  { listen: '203.0.113.1:0', insecure: true },
  { listen: '0.0.0.0:0' },
  { advertise: 'http://127.0.0.1' },
  { advertise: ':' },
  { seeds: ['/ip4/127.0.0.1'] },
  { seeds: ['/ip4/127.0.0.1/tcp/99999'] },
  { seeds: ['http://127.0.0.1:1'] },
  { join: 'rdb1nonsense' },
  { join: '127.0.0.1' },
  { 'http.listen': '127.0.0.1:99999' },
  { 'http.listen': '0.0.0.0:0' },
  { 'http.listen': '203.0.113.1:0' },
  { 'traces.endpoint': 'http://[' },
  { 'traces.endpoint': 'http://127.0.0.1:99999' },
  { 'traces.endpoint': 'collector' },
  { 'alerts.webhook': 'http://[' },
  { 'alerts.webhook': 'http://127.0.0.1:99999' },
  { 'alerts.receivers': ['slack=http://['] },
  { 'alerts.receivers': ['http://127.0.0.1:99999'] },
  { databases: ['x=postgres://['] },
  { databases: ['x=postgres://127.0.0.1:99999/x'] },
  { databases: ['x=postgres://127.0.0.1/x?sslmode=nonsense'] },
])('refuses %j', async (flags) => {
  const found = await outcome(flags)
  expect(found).toEqual({
    start: expect.stringMatching(/^ERR_(?!INTERNAL)[A-Z_]+$/) as string,
    isRefused: true,
  })
})
