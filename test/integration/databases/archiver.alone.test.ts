/** The archiver with real stores, in virtual time. It changes the process's AWS_* variables. */
import { mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { Archiver } from '../../../src/databases/archive/archiver.ts'
import { checkNewArchive, FollowerCheck } from '../../../src/databases/archive/checks.ts'
import { inherit } from '../../../src/databases/archive/records.ts'
import { openStore } from '../../../src/databases/archive/stores/open-store.ts'
import { firstRun, type History } from '../../../src/databases/replication/core/lineage.ts'
import { VirtualClock } from '../../support/clock.ts'
import { silentLog as log } from '../../support/log.ts'
import { MockBucket } from '../../support/mock-bucket.ts'
import { takenState } from '../../support/taken-state.ts'

const BUCKET = 's3://backups/shop'
const HOUR_MS = 3_600_000
const RESTARTED = { run: 'second', ended: [{ run: 'first', sequence: 9, mark: null }] }
const CURRENT = { hasState: true, problem: null }
let folder: string
let bucket: MockBucket
let clock: VirtualClock

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'archiver-'))
  onTestFinished(() => rm(folder, { recursive: true, maxRetries: 5 }))
  clock = new VirtualClock()
  bucket = new MockBucket()
  await bucket.start(folder)
})

const until = (holds: () => unknown) => vi.waitUntil(holds, { interval: 1, timeout: 20_000 })
const states = () => [...bucket.objects.keys()].filter((key) => key.includes('/states/'))
const troubled = (text: string) => ({
  hasState: false,
  problem: { reason: expect.stringContaining(text) as string },
})

async function rounds(count: number, eachMs = 10_000): Promise<void> {
  for (let round = 0; round < count; round++) {
    clock.advance(eachMs)
    await until(() => clock.pending > 0)
  }
}

/** Returns after the archiver's first round. */
async function primary(url: string, patch: Partial<History> = {}) {
  const history = { ...firstRun('1', 'first', null), reserved: 9, ...patch }
  let text = 'a'
  const source = {
    history,
    hasWritten: false,
    latest: async () => takenState(history, [text], 0).state,
    answerBlock: async () => Buffer.from(text),
    check: async () => {},
  }
  const archiver = new Archiver({
    ...{ database: 'shop', folder, settings: { url, keepMs: HOUR_MS }, source, clock, log },
    isPrimary: () => true,
    confirm: async () => true,
  })
  onTestFinished(() => archiver.stop())
  await until(() => clock.pending > 0)
  const write = async (): Promise<void> => {
    text += 'a'
    source.hasWritten = true
    await rounds(1)
  }
  return { archiver, source, write }
}

it('names both places when the archive moves, and leaves the former one as it is', async () => {
  const warn = vi.spyOn(log, 'warn')
  onTestFinished(() => warn.mockRestore())
  const [here, there] = [join(folder, 'here'), join(folder, 'there')]
  const moveTo = async (url: string): Promise<void> => {
    const { archiver, write } = await primary(url)
    await write()
    expect(archiver.view).toMatchObject(CURRENT)
    archiver.stop()
  }
  await moveTo(here)
  await moveTo(there)
  const left = await readdir(there, { recursive: true })
  await moveTo(here)
  expect(await readdir(there, { recursive: true })).toEqual(left)
  expect(warn.mock.calls.map(([, message]) => message)).toEqual([
    expect.stringContaining(`to ${here}, and is now archived to ${there}.`),
    expect.stringContaining(`to ${there}, and is now archived to ${here}.`),
  ])
})

it('makes at most 48 requests in ten idle minutes, and then notices an emptied bucket', async () => {
  const { archiver, write } = await primary(BUCKET)
  await write()
  await rounds(10)
  bucket.requests = 0
  await rounds(60)
  expect(bucket.requests).toBeLessThanOrEqual(48)
  expect(archiver.view).toMatchObject({ ...CURRENT, ageMs: 0 })
  await write()
  expect(String(bucket.objects.get(states().at(-1) ?? ''))).not.toContain('gapSinceMs')
  bucket.objects.clear()
  await rounds(18)
  expect(archiver.view).toMatchObject(troubled('has lost'))
})

it.each<[string, Partial<MockBucket>, RegExp]>([
  ['nothing special', {}, /^$/],
  [
    'Object Lock',
    {
      isVersioned: true,
      refusal: (method, headers) =>
        method === 'PUT' && !('content-md5' in headers) && [400, 'InvalidRequest'],
    },
    /^\S+ has versioning/,
  ],
  [
    '501 for conditions',
    { refusal: (_, headers) => 'if-none-match' in headers && [501, 'NotImplemented'] },
    /If-None-Match/,
  ],
  ['ignored conditions', { ignoresConditions: true }, /If-None-Match/],
  [
    'no right to delete',
    { refusal: (method) => method === 'DELETE' && [403, 'AccessDenied'] },
    /for s3:DeleteObject/,
  ],
])('archives to a bucket with %s', async (_, traits, notes) => {
  Object.assign(bucket, traits)
  const store = await openStore(BUCKET, new AbortController().signal)
  expect((await store.check()).join()).toMatch(notes)
  for (const isNew of [true, false]) expect(await store.create('one', Buffer.of(1))).toBe(isNew)
  expect((await primary(BUCKET)).archiver.view).toMatchObject(CURRENT)
})

it.each([
  ['LIST', 'ListBucket'],
  ['GET', 'GetObject'],
  ['PUT', 'PutObject'],
])('refuses a bucket that denies %s', async (denied, permission) => {
  bucket.refusal = (method) => method === denied && [403, 'AccessDenied']
  await expect(checkNewArchive(BUCKET)).rejects.toThrow(`for s3:${permission}`)
})

it('takes new keys from their file', async () => {
  const { write } = await primary(BUCKET)
  await bucket.rotateKey('second')
  await write()
  await rounds(1)
  expect(states()).toHaveLength(2)
})

it('frees a bucket that is full at its start', async () => {
  const first = await primary(BUCKET)
  await first.write()
  await first.write()
  await first.archiver.close()
  const { size } = bucket.objects
  bucket.refusal = (method) =>
    method === 'PUT' && bucket.objects.size >= size && [403, 'QuotaExceeded']
  clock.advance(2 * HOUR_MS)
  const { archiver } = await primary(BUCKET, RESTARTED)
  await until(() => bucket.objects.size === size - 6)
  await rounds(1)
  expect(archiver.view).toMatchObject(CURRENT)
})

it('expires nothing while its clock is days ahead of the bucket', async () => {
  const first = await primary(BUCKET)
  await first.write()
  await first.write()
  await first.archiver.close()
  const before = states()
  clock.advance(Date.now() + 48 * HOUR_MS)
  const { archiver } = await primary(BUCKET, RESTARTED)
  await until(() => archiver.view.problem)
  await rounds(3, 25 * HOUR_MS)
  expect(archiver.view.problem?.reason).toContain('no state expires')
  expect(states()).toEqual(expect.arrayContaining(before))
})

it('leaves an empty mount point alone during an upload and after a start', async () => {
  const [mount, drive] = [join(folder, 'mount'), join(folder, 'drive')]
  const first = await primary(mount)
  first.source.answerBlock = async () => {
    await rename(mount, drive)
    await mkdir(mount)
    return Buffer.from('aa')
  }
  await first.write()
  await rounds(1)
  expect(first.archiver.view).toMatchObject(troubled('has lost'))
  await first.archiver.close()
  const { archiver } = await primary(mount, RESTARTED)
  expect([archiver.view, await readdir(mount)]).toMatchObject([troubled('has lost'), []])
  await rename(drive, mount)
  await rounds(1)
  expect(archiver.view).toMatchObject(CURRENT)
})

it('warns at a follower without the drive, which begins anew only when told', async () => {
  const url = join(folder, 'mount')
  const ended = new AbortController()
  const check = new FollowerCheck({
    database: 'shop',
    url,
    isInUse: true,
    signal: ended.signal,
    clock,
    log,
  })
  expect(await until(() => check.view)).toMatchObject(troubled('finds no archive'))
  ended.abort()
  await inherit(folder, { own: undefined, former: { url, keepMs: HOUR_MS } })
  const { archiver } = await primary(url)
  expect(archiver.view).toMatchObject(troubled('has lost'))
  await rm(join(folder, 'archive.json'))
  await rounds(1)
  expect(archiver.view).toMatchObject(CURRENT)
})

it('archives a restored node beside a later primary, and warns until that is accepted', async () => {
  await (await primary(BUCKET, { epoch: 2, run: 'later' })).archiver.close()
  const restored = await primary(BUCKET)
  expect([restored.archiver.view, states().length]).toMatchObject([troubled('newer'), 1])
  await restored.write()
  await restored.archiver.close()
  const { archiver } = await primary(BUCKET, RESTARTED)
  expect([archiver.view, states().length]).toMatchObject([troubled('newer'), 3])
  await rm(join(folder, 'archive.json'))
  await rounds(1)
  expect(archiver.view).toMatchObject(CURRENT)
})

it.each([false, true])(
  'passes that warning on with the writes; accepted: %s',
  async (isAccepted) => {
    await (await primary(BUCKET, { epoch: 2, run: 'later' })).archiver.close()
    const restored = await primary(BUCKET)
    await restored.write()
    if (isAccepted) await rm(join(folder, 'archive.json'))
    await rounds(1)
    await restored.archiver.close()
    // The next primary has a data folder of its own.
    await rm(join(folder, 'archive.json'))
    const { archiver } = await primary(BUCKET, { ...RESTARTED, epoch: 2 })
    expect(archiver.view).toMatchObject(isAccepted ? CURRENT : troubled('newer'))
  },
)

it("signs for the region of AWS's variables, else of the profile, else for us-east-1", async () => {
  const regions: unknown[] = []
  bucket.refusal = (_, { authorization = '' }) => {
    regions.push(authorization.split('/')[2])
    return false
  }
  const read = async () => (await openStore(BUCKET, new AbortController().signal)).get('any')
  await read()
  await writeFile(String(process.env['AWS_CONFIG_FILE']), '[default]\nregion = eu-west-1\n')
  await read()
  vi.stubEnv('AWS_DEFAULT_REGION', 'sa-east-1')
  await read()
  expect(regions).toEqual(['us-east-1', 'eu-west-1', 'sa-east-1'])
})
