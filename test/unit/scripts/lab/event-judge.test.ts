/** The judge must catch each kind of wrong report, or a green simulation proves nothing. */
import { expect, it } from 'vitest'
import { EventJudge, type Fault } from '../../../../scripts/lab/event-judge.ts'
import { readMeshClaim } from '../../../../scripts/lab/programs.ts'

const event = (type: string, reason = ''): object => ({
  event: { type, reason, record: { name: 'host1' } },
})
const DETOUR = { msg: 'queries to host1 go via host2: the direct path is broken' }
const DIRECT = { msg: 'queries to host1 go directly again' }
const JOINED = { msg: 'joined through seed 10.0.0.1:7400' }

type Faults = ReadonlyArray<readonly [host: number, Fault, fromS: number, untilS?: number]>
/** Log lines of host 0, by their second. */
type Lines = Readonly<Record<number, object>>

it.each<[string | null, Faults, Lines]>([
  [null, [[1, 'killed', 10]], { 11: event('member-failed') }],
  [null, [[1, 'impaired', 10, 30]], { 20: DETOUR, 33: DIRECT }],
  [null, [[0, 'frozen', 10, 30]], { 30: { stalledMs: 19_500 } }],
  ['that host was well', [], { 11: event('member-failed') }],
  [
    'said so already',
    [[1, 'killed', 10]],
    { 11: event('member-failed'), 12: event('member-failed') },
  ],
  ['said so already', [], { 1: JOINED, 1.1: JOINED }],
  ['down or frozen', [[1, 'killed', 10]], { 10: DETOUR, 12: DIRECT }],
  ['down or frozen', [[1, 'frozen', 10]], { 18: event('member-joined', 'was well throughout') }],
  ['after the repair', [[1, 'impaired', 10, 30]], { 20: DETOUR, 60: DIRECT }],
  ['too long', [], { 10: event('member-returning', 'has been well for 79.0 s') }],
  ['0 times', [[0, 'frozen', 10, 30]], {}],
  ['were well', [[0, 'frozen', 10, 30]], { 30: { stalledMs: 20_000 }, 30.1: event('quorum-lost') }],
])('finds %s after %j', (finding, faults, lines) => {
  const judge = new EventJudge()
  for (const host of [0, 1, 2]) judge.noteStart(0, host)
  for (const [host, fault, fromS, untilS] of faults) {
    judge.noteFault(1000 * fromS, host, fault)
    if (untilS !== undefined) judge.noteFault(1000 * untilS, host, fault, false)
  }
  for (const [second, line] of Object.entries(lines)) {
    const claim = readMeshClaim(JSON.stringify(line))
    if (claim !== null) judge.noteReport({ ...claim, by: 0, atMs: 1000 * Number(second) })
  }
  expect(judge.findings(100_000)).toEqual(
    finding === null ? [] : [expect.stringContaining(finding)],
  )
})
