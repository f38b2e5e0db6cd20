import { expect, it } from 'vitest'
import { overlapping } from '../../../../../scripts/lab/elect/faults.ts'

const holding = (host: number, atMs: number, untilMs: number | null) => ({
  lease: 'backup',
  token: host,
  host,
  atMs,
  untilMs,
})

it('finds two holders of a lease, but not in the late release of a lost one', () => {
  const turns = [holding(1, 0, 100), holding(2, 150, 400)]
  expect(overlapping([...turns, holding(1, 200, null)], [])).toEqual([])
  expect(overlapping([...turns, holding(1, 200, 250)], [])).toEqual([
    'hosts 2 and 1 both held backup, with tokens 2 and 1',
  ])
})
