/**
 * Whole sessions of the relay, with each kind of fault after each message. `SEEDS=20` tries more
 * layouts and orders for each program.
 */
import { describe, expect, it } from 'vitest'
import { AFTER_RESET, LEVELS, NEIGHBOUR, PROGRAMS, READ, UNFINISHED } from './programs.ts'
import { FAULTS, GOODBYES, runSessions, type Run } from './run-sessions.ts'
import { sampleOf } from '../../support/sweeps.ts'

const SEEDS = Number(process.env['SEEDS'] ?? 1)

async function expectRight(run: Run) {
  const { faults, errors, messages, transcript } = await runSessions(run)
  const isNoticed = run.fault === undefined || run.fault.kind === 'stall' ? errors : []
  if (faults.length + isNoticed.length > 0)
    expect([...faults, ...isNoticed], `seed ${run.seed}\n${transcript.join('\n')}\n`).toEqual([])
  return messages
}

async function tryEachFault(programs: string[][], firstSeed: number) {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const messages = await expectRight({ programs, seed })
    expect(messages).toBeGreaterThan(programs.flat().length)
    const faults = Array.from({ length: messages }, (_, at) =>
      FAULTS.map((kind) => ({ kind, after: at + 1 })),
    )
    for (const fault of sampleOf(faults.flat(), seed)) await expectRight({ programs, seed, fault })
  }
}

describe('a relayed session stays right through any one fault', () => {
  for (const [seed, [name, program]] of Object.entries(PROGRAMS).entries())
    it(`with ${name}`, () => tryEachFault([program, NEIGHBOUR], seed))
  it('with a reset before a pipelined block', () => tryEachFault([AFTER_RESET, NEIGHBOUR], 0))
  for (const [name, program] of Object.entries(LEVELS))
    it(`with ${name}`, () => tryEachFault([program], 0))
})

describe('a client can leave after each message', () => {
  const all = Object.entries({ ...PROGRAMS, ...UNFINISHED })
  for (const [first, [name, program]] of all.entries())
    it(`with ${name}`, async () => {
      const isOpen = name in UNFINISHED
      for (let seed = first; seed < first + SEEDS; seed++) {
        const run = { programs: [program, NEIGHBOUR], seed }
        const whole: Run = isOpen ? { ...run, leavesAtRest: 'terminate' } : run
        const goodbyes = Array.from({ length: await expectRight(whole) }, (_, at) =>
          GOODBYES.map((kind) => ({ kind, after: at + 1 })),
        )
        for (const fault of sampleOf(goodbyes.flat(), seed)) {
          const { faults, errors, unanswered, transcript } = await runSessions({ ...whole, fault })
          const story = `seed ${seed}\n${transcript.join('\n')}\n`
          expect([...faults, ...errors], story).toEqual([])
          // The server answers each whole batch that has come before the goodbye.
          if (fault.kind !== 'reset') expect(unanswered, story).toBeLessThanOrEqual(Number(isOpen))
        }
      }
    })

  it.each(Object.entries(UNFINISHED))('with %s, after any one fault', async (_, program) => {
    const run: Run = { programs: [program], seed: 0, leavesAtRest: 'terminate' }
    const messages = await expectRight(run)
    for (let after = 1; after <= messages; after++)
      for (const kind of FAULTS) await expectRight({ ...run, fault: { kind, after } })
  })
})

it('a read that a near primary has lost is not repeated, since a function may have written', async () => {
  const fault = { kind: 'loss', after: 2 } as const
  const { errors, transcript } = await runSessions({
    programs: [[READ]],
    seed: 0,
    lags: true,
    fault,
  })
  expect(transcript.filter((line) => line.endsWith(`Q ${READ}`))).toEqual([
    `primary runs Q ${READ}`,
  ])
  expect(errors).toEqual(['08007'])
})
