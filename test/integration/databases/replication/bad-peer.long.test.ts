/** A follower against a peer that breaks the protocol, and against its own interrupted writes. */
import { hash } from 'node:crypto'
import { mkdir, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { FrameReader, FrameWriter } from '../../../../src/base/streams/framing.ts'
import { systemClock } from '../../../../src/base/time/system-clock.ts'
import { FILES_MAX } from '../../../../src/databases/replication/core/file-changes.ts'
import type { Description } from '../../../../src/databases/replication/core/state.ts'
import { Follower } from '../../../../src/databases/replication/follower/follower.ts'
import { digestOf } from '../../../../src/databases/replication/hashes.ts'
import type { Peers } from '../../../../src/databases/replication/types.ts'
import {
  type Answer,
  decodeRequest,
  encodeHead,
  type Request,
} from '../../../../src/databases/replication/wire/messages.ts'
import { DUCKDB_VERSION } from '../../../../src/engines/duckdb/version.ts'
import { silentLog } from '../../../support/log.ts'
import { memoryStreamPair } from '../../../support/memory-byte-stream.ts'

/** Returns the frames that answer a request. */
type Behaviour = (request: Request) => Uint8Array[]

const SHOP: Description = {
  kind: 'folder',
  root: 'shop',
  tables: {},
  strict: false,
  duckdb: DUCKDB_VERSION,
}
const SALES = { ...SHOP, kind: 'duckdb', root: 'sales.duckdb' } as const

/** A source with files of one block each. It leaves a question open while it has no news. */
function offering(sequence: number, texts: Record<string, string>, description = SHOP): Behaviour {
  const files = new Map(
    Object.entries(texts).map(([file, text]) => [
      file,
      { size: text.length, hashes: [hash('sha256', text, 'base64')] },
    ]),
  )
  const stamp = { identity: '7', epoch: 1, sequence, run: 'r', mark: null }
  const changes = Array.from(files, ([file, { size, hashes }]) => ({
    file,
    size,
    blocks: [...hashes.entries()],
  }))
  return ({ id, ...request }) => {
    if (request.type === 'block')
      return [block(id, Buffer.from(texts[request.file] ?? '').subarray(request.from))]
    if (request.type === 'tables') return []
    if (request.held?.sequence === sequence && request.holdMs > 0) return []
    const digest = digestOf(files)
    return [
      encodeHead({ id, type: 'changes', changes }),
      encodeHead({
        id,
        type: 'state',
        stamp,
        description,
        digest,
        relation: 'follows',
        freshMs: 0,
      }),
    ]
  }
}

function block(id: number, bytes: Uint8Array, isCompressed = false): Uint8Array {
  return Buffer.concat([encodeHead({ id, type: 'block', isCompressed }), bytes])
}

const FIRST = offering(1, { 'shop/t.csv': 'n\n1\n' })
const NEXT = offering(2, { 'shop/t.csv': 'n\n2\n' })

let folder: string
let behaviour: Behaviour
let follower: Follower
let hangUp = (): void => undefined
let answerOpenQuestion = (): void => undefined

const peers = {
  self: { peerId: 'self', name: 'self' },
  streams: {
    openDirect: () => {
      const { a, b } = memoryStreamPair()
      const writer = new FrameWriter(b)
      const answer = (request: Request): void => {
        const frames = behaviour(request)
        for (const frame of frames) writer.push(frame)
        answerOpenQuestion = frames.length === 0 ? () => answer(request) : () => undefined
      }
      const reader = new FrameReader((frame) => {
        const request = decodeRequest(frame)?.message
        if (request !== undefined) answer(request)
      })
      b.onBytes((bytes) => reader.push(bytes))
      hangUp = () => b.abort(new Error('the peer hangs up'))
      return Promise.resolve(a)
    },
  },
  copies: () => [
    { peerId: 'a', name: 'a', isUp: true, takesWrites: true, part: 'source', identity: '7' },
  ],
  sourceInUse: () => 'a',
  unfit: () => null,
} as unknown as Peers

async function start(): Promise<void> {
  follower = await Follower.open({
    database: 'shop',
    folder: join(folder, 'copy'),
    settings: { bandwidthBytes: null },
    traffic: { sentBytes: 0, receivedBytes: 0 },
    serve: () => Promise.resolve(),
    untilReleased: () => Promise.resolve(),
    onChange: () => undefined,
    clock: systemClock,
    log: silentLog,
  })
  follower.start(peers)
}

function become(next: Behaviour): void {
  behaviour = next
  hangUp()
}

function eventually(check: () => void): Promise<void> {
  return vi.waitFor(check, { timeout: 20_000, interval: 5 })
}

async function expectServed(sequence: number, file: string, text: string): Promise<void> {
  await eventually(() => expect(follower.served?.sequence).toBe(sequence))
  expect(await readFile(join(folder, 'copy', 'served', file), 'utf8')).toBe(text)
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-bad-peer-'))
})
afterEach(async () => {
  await follower.close()
  await rm(folder, { recursive: true, force: true })
})

describe('a follower keeps its state, names the problem and goes on by itself', () => {
  const withBlocks =
    (answer: (id: number) => Uint8Array): Behaviour =>
    (request) =>
      request.type === 'block' ? [answer(request.id)] : NEXT(request)
  const listing =
    (frames: number, changes: Extract<Answer, { type: 'changes' }>['changes']): Behaviour =>
    ({ id }) =>
      new Array<Uint8Array>(frames).fill(encodeHead({ id, type: 'changes', changes }))
  const gone = { file: 'shop/a', size: null, blocks: [] }
  const paths = ['../x', 'shop/../../../../x', '/x', 'shop//x', 'shop/a\\..\\x', 'state.json']

  it.each<readonly [string, Behaviour, string]>([
    ...paths.map((path) => [path, offering(2, { [path]: 'x' }), 'is outside of it'] as const),
    ['the root ..', offering(2, { '../x': 'x' }, { ...SHOP, root: '..' }), 'cannot read it'],
    ['a file beside a DuckDB file', offering(2, { other: 'x' }, SALES), 'is outside of it'],
    ['wrong bytes', withBlocks((id) => block(id, Buffer.from('n\n6\n'))), 'arrives damaged'],
    ['bytes that do not inflate', withBlocks((id) => block(id, Buffer.of(7), true)), 'is refused'],
    ['junk', () => [Buffer.from('junk, and more of it')], 'cannot read it'],
    ['a path without end', listing(1, [{ ...gone, file: 'a'.repeat(9_000) }]), 'too long'],
    ['empty lists', listing(9, []), 'is empty'],
    ['endless lists', listing(FILES_MAX / 4_000, new Array(9_000).fill(gone)), 'too many files'],
    [
      'a size without blocks',
      listing(1, [{ ...gone, size: 1e15, blocks: [[9, 'A'.repeat(43) + '=']] }]),
      'leaves out',
    ],
    [
      'a newer DuckDB',
      offering(2, { 'sales.duckdb': 'x' }, { ...SALES, duckdb: '99.0.0' }),
      'with DuckDB 99.0.0',
    ],
  ])('after %s', async (_name, bad, text) => {
    behaviour = FIRST
    await start()
    await expectServed(1, 'shop/t.csv', 'n\n1\n')
    become(bad)
    await eventually(() => expect(follower.problem?.message).toContain(text))
    await expectServed(1, 'shop/t.csv', 'n\n1\n')
    const written = await readdir(folder, { recursive: true })
    expect(written.filter((path) => /(?:^|\/)(?:x|other)$/.test(path))).toEqual([])
    become(NEXT)
    await expectServed(2, 'shop/t.csv', 'n\n2\n')
    expect(follower.problem).toBeNull()
  })
})

describe('a follower that restarts without its source', () => {
  const LOG = 'sales.duckdb.wal'
  const withLog = (sequence: number, log: string): Behaviour =>
    offering(sequence, { 'sales.duckdb': 'file', [LOG]: log }, SALES)

  it.each([
    ['keeps the commits that it has appended', 6, 2, 'onetwo'],
    ['cuts off half an append', 5, 1, 'one'],
  ])('%s', async (_name, logBytes, sequence, log) => {
    behaviour = withLog(1, 'one')
    await start()
    await expectServed(1, LOG, 'one')
    // After a broken connection, a follower would build the next state anew instead of appending.
    behaviour = withLog(2, 'onetwo')
    answerOpenQuestion()
    await expectServed(2, LOG, 'onetwo')
    await follower.close()
    await truncate(join(folder, 'copy', 'served', LOG), logBytes)
    await writeFile(join(folder, 'copy', 'state.json.0a1b.tmp'), '{')
    behaviour = () => []
    await start()
    await expectServed(sequence, LOG, log)
    expect(follower.isOrphaned).toBe(true)
    expect(await readdir(join(folder, 'copy'))).not.toContain('state.json.0a1b.tmp')
  })
})

it('serves nothing of what its folder held before', async () => {
  await mkdir(join(folder, 'copy', 'slots', '1', 'shop', 'empty'), { recursive: true })
  await writeFile(join(folder, 'copy', 'slots', '1', 'shop', 'stray.csv'), 'n\n9\n')
  await writeFile(join(folder, 'copy', 'slots', '1', 'shop', 't.csv'), 'n\n9\n')
  behaviour = FIRST
  await start()
  await expectServed(1, 'shop/t.csv', 'n\n1\n')
  expect(await readdir(join(folder, 'copy', 'served', 'shop'))).toEqual(['t.csv'])
})
