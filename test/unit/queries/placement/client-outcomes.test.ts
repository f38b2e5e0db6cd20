/** Records what a client sees for each end of an attempt, so that a change of it is deliberate. */
import { expect, it } from 'vitest'
import { ERRORS, LAYOUTS, play } from '../../../support/scripted-copies.ts'

it('gives clients the recorded answers and errors', async () => {
  const lines = []
  for (const layout of Object.keys(LAYOUTS) as Array<keyof typeof LAYOUTS>)
    for (const access of ['read', 'write'] as const) {
      if (access === 'write' && layout === 'an overloaded replica') continue
      lines.push(`# A ${access} at ${layout}`)
      for (const ending of [...Object.keys(ERRORS), 'silent']) {
        const seen = []
        for (const times of [1, Infinity]) {
          const { result, attempts } = await play(layout, access, (_, attempt) =>
            attempt < times ? ending : 'answer',
          )
          const copies = attempts.map(({ copy }) => copy)
          const asked = copies.length > 6 ? [...copies.slice(0, 4), '…'] : copies
          seen.push(`${asked.join(' ')}: ${typeof result === 'string' ? 'rows' : result?.code}`)
        }
        lines.push(`${ending} once, ${seen[0]}; always, ${seen[1]}`)
      }
    }
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('client-outcomes.txt')
})
