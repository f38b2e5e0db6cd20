import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { readsText } from '../../../../src/cli/output/reads-text.ts'
import { ReadShares } from '../../../../src/queries/routing/read-shares.ts'

function setUp() {
  const time = { ms: 0 }
  const shares = new ReadShares({
    clock: { nowMs: () => time.ms },
    nameOf: (peerId) => peerId.toLowerCase(),
    isReplica: (database, peerId) => (database === 'files' ? null : peerId === 'B'),
  })
  return { time, shares }
}

it('gives the shares of servers and reasons of each database, the largest first', () => {
  const { shares } = setUp()
  shares.count('shop', 'A', 'after-write')
  for (let read = 0; read < 3; read++) shares.count('shop', 'B', null)
  shares.count('blog', 'A', 'hint')
  expect(readsText(shares.recent('shop') ?? undefined).split('\n')).toEqual([
    "Reads of this node's clients in the last 5 min: 4",
    '   75% at b',
    '   25% at a',
    'Why reads stayed at the primary or the local copy:',
    expect.stringMatching(/^ +25% .* wrote or locked$/),
    expect.stringContaining('Read before the first write'),
    '',
  ])
})

it('gives the share at replicas over time, and the main reason of the latest others', () => {
  const { time, shares } = setUp()
  shares.count('files', 'A', 'has-room')
  expect(shares.overview()).toBeNull()
  for (let read = 0; read < 9; read++) shares.count('shop', 'A', 'hint')
  time.ms = 45_000
  for (const stay of ['clock', 'clock', 'hint'] as const) shares.count('shop', 'A', stay)
  shares.count('blog', 'B', null)
  const { ratio, stay, ratios } = shares.overview()!
  expect([ratio, stay?.code, ratios.slice(-5)]).toEqual([
    0.25,
    'clock',
    [null, 0, null, null, 0.25],
  ])
})

it('forgets reads after five minutes, and keeps their totals', () => {
  const { time, shares } = setUp()
  const seen = [0, 1, 2, 3, 4, 5, 6, 9, 60].map((minute) => {
    time.ms = minute * 60_000
    shares.count('shop', 'a', 'hint')
    return shares.recent('shop')?.total
  })
  expect(seen).toEqual([1, 2, 3, 4, 5, 5, 5, 3, 1])
  time.ms += 300_000
  expect(shares.recent('shop')).toBeNull()
  expect(shares.totals()).toEqual([
    {
      database: 'shop',
      atReplicas: 0,
      servers: new Map([['a', 9]]),
      stays: new Map([['hint', 9]]),
    },
  ])
})

it('adds up the totals of nodes with one name', () => {
  const { shares } = setUp()
  for (const peerId of ['a', 'A']) shares.count('shop', peerId, null)
  expect(shares.totals()[0]?.servers).toEqual(new Map([['a', 2]]))
})

it('bounds servers and databases, and lets new ones replace idle ones', () => {
  const { time, shares } = setUp()
  for (let index = 0; index < 300; index++) {
    shares.count('shop', `peer${index}`, null)
    shares.count(`db${index}`, 'a', null)
  }
  expect(shares.totals()).toHaveLength(256)
  expect(shares.recent('shop')?.servers[0]).toMatchObject({ name: 'other', reads: 236 })
  time.ms = 300_000
  shares.count('shop', 'new', null)
  shares.count('new', 'a', null)
  expect(shares.recent('shop')?.servers).toMatchObject([{ name: 'new' }])
  expect(shares.recent('new')?.total).toBe(1)
  expect(shares.totals()[0]?.servers.size).toBe(65)
})

it.each(['queries/routing/core/stay-reasons.ts', 'databases/listed-views.ts'])(
  'rdb db:nodes prints the advice in %s, so it must name another step',
  (file) => {
    const source = readFileSync(new URL(`../../../../src/${file}`, import.meta.url), 'utf8')
    expect(source).not.toMatch(/nextStep:.*db:nodes/)
  },
)
