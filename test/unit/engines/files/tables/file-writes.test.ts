import { describe, expect, it } from 'vitest'
import type { FileStat } from '../../../../../src/engines/files/tables/file-stat.ts'
import { FileWrites } from '../../../../../src/engines/files/tables/file-writes.ts'

type Writer = 'export' | 'append' | 'closed' | 'unseen'
/** A time, the size of the file, its writer, and the expected kind of the unfinished write. */
type Step = readonly [atMs: number, size: number, writer: Writer, expected: string | null]

const MB = 1_000_000

/** Plays steps on a file that had 5 MB, and no writer, before the node started. */
function play(steps: readonly Step[], { isNew = false, isOpenAtStart = false } = {}): unknown[] {
  let stat: FileStat = { ino: 1, size: 5 * MB, mtimeMs: -9_000, ctimeMs: -9_000 }
  let now: Writer = 'closed'
  const open = (isOpen: boolean): Map<number, { isAppendOnly: boolean; size: number }> =>
    new Map(isOpen ? [[1, { isAppendOnly: now === 'append', size: stat.size }]] : [])
  const writes = new FileWrites({
    start: { files: open(isOpenAtStart), wallMs: -1 },
    findWriters: () => ({
      files: open(now === 'export' || now === 'append'),
      covers: () => now !== 'unseen',
    }),
  })
  if (!isNew) writes.check([{ path: 't', stat }], -1)
  return steps.map(([atMs, size, writer]) => {
    now = writer
    if (size !== stat.size) stat = { ino: 1, size, mtimeMs: atMs, ctimeMs: atMs }
    return writes.check([{ path: 't', stat }], atMs).get('t')?.kind ?? null
  })
}

const CASES: ReadonlyArray<readonly [string, readonly Step[], Parameters<typeof play>[1]?]> = [
  [
    'an export ends when it closes its file',
    [
      [0, 0, 'export', 'rewritten'],
      [100_000, 0, 'export', 'rewritten'],
      [101_000, 90 * MB, 'export', 'rewritten'],
      [101_001, 90 * MB, 'closed', null],
    ],
  ],
  [
    'an export whose query is slow is no log',
    [
      [0, 0, 'export', 'rewritten'],
      [100_000, 0, 'export', 'rewritten'],
      [101_000, MB, 'export', 'rewritten'],
    ],
  ],
  ['an export has passed the old size', [[0, 6 * MB, 'export', 'grown']]],
  [
    'a file stays open for ever',
    [
      [0, 100, 'export', 'rewritten'],
      [15_000, 100, 'export', null],
      [16_000, 200, 'export', null],
    ],
  ],
  [
    'a slow writer becomes a logger',
    [
      [0, 100, 'export', 'new'],
      [59_000, 20_000, 'export', 'new'],
      [60_000, 30_000, 'export', null],
      [60_001, 40_000, 'export', null],
    ],
    { isNew: true },
  ],
  [
    'a program that writes single lines to a new file is a logger at once',
    [
      [0, 100, 'export', 'new'],
      [100, 200, 'export', null],
      [200, 90_000, 'export', null],
    ],
    { isNew: true },
  ],
  [
    'the next export does not count as the rest of the last one',
    [
      [0, 50_000, 'export', 'rewritten'],
      [4_000_000, 20_000, 'export', 'rewritten'],
    ],
  ],
  [
    'a logger was there before the node',
    [[0, 5 * MB + 9, 'export', null]],
    { isOpenAtStart: true },
  ],
  [
    'a log is appended to and rotated',
    [
      [0, 6 * MB, 'append', null],
      [1, 0, 'append', null],
      [2, 9, 'append', null],
    ],
  ],
  [
    'an unseen logger appends, and its log is rotated',
    [
      [0, 6 * MB, 'unseen', null],
      [100, 9, 'unseen', 'rewritten'],
      [200, 18, 'unseen', null],
    ],
  ],
  [
    'a busy log is new to the node',
    [
      [0, 6 * MB, 'closed', 'new'],
      [50, 6 * MB + 90, 'closed', null],
    ],
    { isNew: true },
  ],
  [
    'an unseen export ends when its file rests',
    [
      [0, 0, 'unseen', 'rewritten'],
      [9_000, 0, 'unseen', 'rewritten'],
      [9_100, MB, 'unseen', 'rewritten'],
      [10_099, MB, 'unseen', 'rewritten'],
      [10_100, MB, 'unseen', null],
    ],
  ],
  [
    'an unseen export pauses after a whole buffer',
    [
      [0, 8_192, 'unseen', 'rewritten'],
      [14_000, 8_192, 'unseen', 'rewritten'],
      [15_000, 8_192, 'unseen', null],
    ],
  ],
  [
    'a file is emptied and stays empty',
    [
      [0, 0, 'closed', 'rewritten'],
      [1_000, 0, 'closed', null],
    ],
  ],
]

describe('the end of a write', () => {
  it('does not take the new time of an open log for a rewrite', () => {
    const files = new Map([[1, { isAppendOnly: false, size: 9 }]])
    const writes = new FileWrites({
      start: { files, wallMs: 0 },
      findWriters: () => ({ files, covers: () => true }),
    })
    for (const atMs of [1, 2]) {
      const stat = { ino: 1, size: 9, mtimeMs: atMs, ctimeMs: atMs }
      expect(writes.check([{ path: 't', stat }], atMs).size).toBe(0)
    }
  })

  for (const [name, steps, options] of CASES)
    it(name, () => {
      expect(play(steps, options)).toEqual(steps.map(([, , , expected]) => expected))
    })
})
