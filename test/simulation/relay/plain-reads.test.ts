/** The short way of a plain read and the general way are equal for clients, servers and the log. */
import fc from 'fast-check'
import { expect, it, onTestFinished, vi } from 'vitest'
import { PlainRead } from '../../../src/postgres-relay/plain-read.ts'
import { FAULTS, runSessions } from './run-sessions.ts'
import { runsOf } from '../../support/sweeps.ts'

const READ = 'SELECT * FROM t'
const READS = [[READ], [`? ${READ}`], [`a? ${READ}`], [`${READ} &`], [`? ${READ} &`]]
const OTHERS = [
  [`? ${READ}`, `= ${READ} fails`],
  [`? ${READ}`, 'INSERT', `= ${READ} fails`],
  [`? ${READ}`, '? INSERT', `? ${READ}`, "b? SET app.tenant = 'b'", `= ${READ} fails`],
  [`? ${READ}`, READ, `= ${READ} fails`],
  ['INSERT'],
  [`${READ}; ${READ}`],
  ["SET app.tenant = 'a'"],
  ["SET reedbase.consistency = 'eventual'"],
  ["SET reedbase.consistency = 'node'"],
  [`/*+ rdb: consistency=strong */ ${READ}`],
  ['RESET ALL'],
  ['BEGIN', READ, 'COMMIT'],
]

const step = fc.oneof(
  { arbitrary: fc.constantFrom(...READS), weight: 3 },
  { arbitrary: fc.constantFrom(...OTHERS), weight: 1 },
)
const runs = fc.record({
  programs: fc
    .array(fc.array(step, { minLength: 3, maxLength: 8 }), { minLength: 1, maxLength: 2 })
    .map(numbered),
  seed: fc.nat(1_000),
  fault: fc.option(
    fc.record({ kind: fc.constantFrom(...FAULTS), after: fc.integer({ min: 1, max: 60 }) }),
    { nil: undefined },
  ),
})

/** Gives each write a row of its own. */
function numbered(programs: string[][][]) {
  let row = 0
  const withRow = (batch: string) =>
    batch.replace('INSERT', () => `INSERT INTO t VALUES (${++row})`)
  return programs.map((steps) => [...steps.flat(), READ].map(withRow))
}

it('a plain read does what the general way would, also with a fault at any moment', async () => {
  const begin = vi.spyOn(PlainRead, 'begin')
  const late = vi.spyOn(PlainRead.prototype, 'recordLate')
  const held = vi.spyOn(PlainRead.prototype, 'hold')
  const sent = vi.spyOn(PlainRead.prototype, 'send')
  onTestFinished(() => void vi.restoreAllMocks())
  const numRuns = Number(process.env['RUNS'] ?? runsOf(200))
  await fc.assert(
    fc.asyncProperty(runs, async ({ fault, ...rest }) => {
      // After a fault, two sessions may find their new connections in either order.
      const run = fault !== undefined && rest.programs.length === 1 ? { ...rest, fault } : rest
      begin.mockReturnValue(null)
      const general = await runSessions(run)
      begin.mockReset()
      const short = await runSessions(run)
      expect(short.faults).toEqual([])
      expect(short).toEqual(general)
    }),
    { numRuns, seed: 7 },
  )
  expect(held.mock.calls.length).toBeGreaterThan(numRuns / 2)
  expect(late.mock.calls.length).toBeGreaterThan(numRuns / 10)
  expect(sent.mock.calls.length - late.mock.calls.length).toBeGreaterThan(numRuns)
})
