import { once } from 'node:events'
import { expect, it } from 'vitest'
import { controlLines } from '../../../../src/base/control/lines.ts'
import { CONTROL_LINE_BYTES_MAX } from '../../../../src/base/control/wire.ts'

it.each([
  ['without an end', 'x'.repeat(CONTROL_LINE_BYTES_MAX + 1)],
  ['of few characters', `${'é'.repeat(CONTROL_LINE_BYTES_MAX / 2)}x\nnext\n`],
])('takes a line at the bound, and fails at a longer one %s', async (_, text) => {
  const lengths: number[] = []
  const lines = controlLines((line) => lengths.push(line.length))
  lines.write(Buffer.from(`${'x'.repeat(CONTROL_LINE_BYTES_MAX)}\n${text}`))
  await once(lines, 'error')
  expect(lengths).toEqual([CONTROL_LINE_BYTES_MAX])
})
