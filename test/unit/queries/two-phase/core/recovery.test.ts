import { describe, expect, it } from 'vitest'
import { writeName } from '../../../../../src/queries/two-phase/core/prepared-names.ts'
import {
  BUSY_SCAN_MS,
  IDLE_SCAN_MS,
  Recovery,
  SILENCE_MS_MAX,
} from '../../../../../src/queries/two-phase/core/recovery.ts'
import { Sweep, SWEEP_MS } from '../../../../../src/queries/two-phase/core/sweep.ts'

const MESH = 'a'.repeat(12)
const register = { decider: 'site', identity: MESH, key: `peer.${MESH}`, version: 5 }
const name = writeName({ mesh: MESH, register, branch: 0 })
const [SCAN, ASK, SETTLE] = [
  { kind: 'scan' },
  { kind: 'ask', name, register },
  { kind: 'settle', name, register },
]

function setUp() {
  const recovery = new Recovery(({ mesh }) => mesh === MESH)
  const scan = (nowMs: number, names: string[] | 'off' | null = [name]) => {
    recovery.wake()
    return recovery.handleScan(nowMs, names)
  }
  const obstacles = () => recovery.doubts.map(({ obstacle }) => obstacle)
  return { recovery, scan, obstacles }
}

/** A recovery that has asked the coordinator about the transaction. */
function asking() {
  const all = setUp()
  all.scan(0)
  all.scan(0)
  return all
}

describe('recovery', () => {
  it('scans one at a time, and faster while something is prepared', () => {
    const { recovery, scan } = setUp()
    expect([recovery.wake(), recovery.wake(), recovery.handleTimeout(1e9)]).toEqual([
      [SCAN],
      [],
      [],
    ])
    expect(recovery.handleScan(0, [])).toEqual([SCAN])
    expect(recovery.handleScan(10, [])).toEqual([])
    expect([
      recovery.handleTimeout(9 + IDLE_SCAN_MS),
      recovery.handleTimeout(10 + IDLE_SCAN_MS),
    ]).toEqual([[], [SCAN]])
    recovery.handleScan(2_000, [name])
    expect(recovery.nextDeadlineMs()).toBe(2_000 + BUSY_SCAN_MS)
    expect(scan(3_000, null)).toEqual([])
    expect([recovery.nextDeadlineMs(), recovery.doubts.length]).toEqual([3_000 + IDLE_SCAN_MS, 1])
    scan(4_000, 'off')
    expect([recovery.nextDeadlineMs(), recovery.doubts]).toEqual([null, []])
  })

  it('asks about a transaction of its mesh from the second scan on, once at a time', () => {
    const { recovery, scan, obstacles } = setUp()
    const names = ['foreign', writeName({ mesh: 'b'.repeat(12), register, branch: 0 }), name]
    expect([scan(0, names), scan(0, names), scan(0, names)]).toEqual([[], [ASK], []])
    expect(recovery.handlePresence(1, name, 'holds')).toEqual([])
    expect([obstacles(), scan(1)]).toEqual([[null], [ASK]])
    expect(recovery.handlePresence(2, name, 'left')).toEqual([SETTLE])
  })

  it('counts a coordinator as gone after an unbroken silence', () => {
    const { recovery, scan, obstacles } = asking()
    recovery.handlePresence(1, name, 'silent')
    recovery.handlePresence(2, name, 'holds')
    recovery.handlePresence(100, name, 'silent')
    expect([obstacles(), scan(100)]).toEqual([['coordinator-silent'], [ASK]])
    expect(recovery.handlePresence(99 + SILENCE_MS_MAX, name, 'silent')).toEqual([])
    expect(recovery.handlePresence(100 + SILENCE_MS_MAX, name, 'silent')).toEqual([SETTLE])
  })

  it.each([
    [null, 'site-silent', 10],
    ['replaced', 'site-replaced', 2_010],
    ['restored', 'site-restored', 2_010],
  ] as const)('asks the site again after the verdict %s', (verdict, obstacle, dueMs) => {
    const { recovery, scan, obstacles } = asking()
    expect(recovery.handleVerdict(10, name, verdict)).toEqual([])
    expect([obstacles(), scan(dueMs - 1), scan(dueMs)]).toEqual([[obstacle], [], [SETTLE]])
  })

  it.each(['commit', 'abort'] as const)(
    'trusts only a marker of a restored site: %s',
    (outcome) => {
      const { recovery, scan, obstacles } = asking()
      recovery.handleVerdict(0, name, 'restored')
      expect(recovery.handleVerdict(10, name, 'passed')).toEqual([])
      expect([obstacles(), scan(2_009), scan(2_010)]).toEqual([['site-restored'], [], [SETTLE]])
      expect(recovery.handleVerdict(2_010, name, outcome)).toEqual([
        { kind: 'finish', name, outcome },
      ])
    },
  )

  it('forgets a transaction once it is finished, here or elsewhere', () => {
    const { recovery, obstacles } = asking()
    recovery.handleFinished(0, name, false)
    expect(obstacles()).toEqual(['finish-failed'])
    expect(recovery.handleFinished(0, name, true)).toEqual([])
    const late = [
      recovery.handlePresence(0, name, 'left'),
      recovery.handleVerdict(0, name, 'commit'),
      recovery.handleFinished(0, name, false),
    ]
    expect([obstacles(), ...late]).toEqual([[], [], [], []])
  })
})

describe('a sweep', () => {
  const stored = { key: register.key, version: 6, value: 'commit 5 east=s1 west=s2' }
  const [east, west] = [
    { database: 'east', store: 's1', names: ['foreign'] },
    { database: 'west', store: 's2', names: [] },
  ]

  it('begins after a use, and ends when no register is left', () => {
    const sweep = new Sweep()
    expect([sweep.handleTimeout(1e9), sweep.handleUse(10), sweep.handleUse(20)]).toEqual([
      [],
      [],
      [],
    ])
    expect([sweep.handleTimeout(9 + SWEEP_MS), sweep.handleTimeout(10 + SWEEP_MS)]).toEqual([
      [],
      [{ kind: 'read' }],
    ])
    sweep.handleUse(40_000)
    expect(sweep.nextDeadlineMs()).toBeNull()
    expect([sweep.handleRead(50_000, null), sweep.nextDeadlineMs()]).toEqual([
      [],
      50_000 + SWEEP_MS,
    ])
    sweep.handleTimeout(90_000)
    expect([sweep.handleRead(90_000, []), sweep.nextDeadlineMs()]).toEqual([[], null])
  })

  it('asks only about registers that have not changed since the last one', () => {
    const sweep = new Sweep()
    expect(sweep.handleRead(0, [stored, { ...stored, key: 'busy' }])).toEqual([])
    expect(sweep.handleRead(0, [stored, { ...stored, key: 'busy', version: 7 }])).toEqual([
      { kind: 'ask', register: stored },
    ])
  })

  it('removes a register that its coordinator has left, unless it has a commit marker', () => {
    const sweep = new Sweep()
    const aborted = { ...stored, value: 'abort 5' }
    expect([
      sweep.handlePresence(aborted, 'holds'),
      sweep.handlePresence(aborted, 'silent'),
    ]).toEqual([[], []])
    for (const one of [aborted, { ...stored, value: '' }])
      expect(sweep.handlePresence(one, 'left')).toEqual([{ kind: 'remove', register: one }])
    expect(sweep.handlePresence(stored, 'left')).toEqual([
      { kind: 'list', register: stored, databases: ['east', 'west'] },
    ])
  })

  it.each([
    ['all have finished', [east, west], 1],
    ['one is silent', [east], 0],
    ['one has the branch', [east, { ...west, names: ['foreign', name] }], 0],
    ['one is another store', [east, { ...west, store: 's3' }], 0],
    ['one has another name', [east, { ...west, database: 'north' }], 0],
  ])('judges a commit marker when %s', (_, listings, removals) => {
    expect(new Sweep().handleListings(stored, listings)).toEqual(
      Array(removals).fill({ kind: 'remove', register: stored }),
    )
  })
})
