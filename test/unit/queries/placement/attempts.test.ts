/** Sends requests through the real placement, whose attempts end in seeded sequences. */
import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import { ERRORS, LAYOUTS, play, TIMEOUT_MS } from '../../../support/scripted-copies.ts'

const ENDINGS = [...Object.keys(ERRORS), 'silent', 'answer']
const SEEDS = process.env['EVERY_TEST'] === '1' ? 300 : 100
/** The statement's own errors, and those with which the node itself refuses to go on. */
const FINAL = ['typo', 'timeout']
const FINAL_HERE = ['forbidden', 'minority', 'draining', 'bug', 'old', 'silent']
const MAY_HAVE_WRITTEN = ['typo', 'timeout', 'broken', 'bug', 'damaged', 'silent', 'answer']
const LOSSES = ['broken', 'lost', 'crashed']
const RUNS = [...LOSSES, 'ended', 'bug', 'damaged']

async function* plays(access: 'read' | 'write') {
  for (let seed = 1; seed <= SEEDS; seed++)
    for (const layout of Object.keys(LAYOUTS) as Array<keyof typeof LAYOUTS>) {
      const random = createRandom(seed)
      const script = () => ENDINGS[Math.floor(random() * ENDINGS.length)]!
      const played = await play(layout, access, script)
      const endings = played.attempts.map(({ ending }) => ending)
      const story = `${layout}, seed ${seed}: ${played.attempts.map((one) => `${one.copy} ${one.ending}`).join(', ')}`
      yield { ...played, endings, story, layout }
    }
}

const count = (endings: string[], wanted: string[]) =>
  endings.filter((one) => wanted.includes(one)).length

describe('whatever becomes of its attempts', () => {
  it('no statement that may have written runs again', async () => {
    for await (const { endings, story, atMs } of plays('write')) {
      expect(count(endings.slice(0, -1), MAY_HAVE_WRITTEN), story).toBe(0)
      expect(count(endings, LOSSES), story).toBeLessThanOrEqual(2)
      expect(atMs, story).toBeLessThanOrEqual(TIMEOUT_MS)
    }
  })

  it('a read keeps its budget, and neither waits nor fails beside an untried copy', async () => {
    for await (const { attempts, endings, story, atMs, result, layout, node } of plays('read')) {
      expect(atMs, story).toBeLessThanOrEqual(TIMEOUT_MS)
      expect(node.service.inFlight, story).toBe(0)
      expect(count(endings.slice(0, -1), LOSSES), story).toBeLessThan(2)
      expect(count(endings.slice(0, -1), RUNS), story).toBeLessThan(3)
      const crash = endings.indexOf('crashed')
      const afterCrash = crash < 0 ? [] : attempts.slice(crash + 1).map(({ copy }) => copy)
      expect(afterCrash, story).not.toContain('main')

      const copies = layout === 'a calm replica' || layout === 'an overloaded replica' ? 4 : 3
      const isSpent = crash >= 0 || count(endings, LOSSES) === 2 || count(endings, RUNS) === 3
      const last = attempts.at(-1)!
      const isFinal = (last.copy === 'self' ? [...FINAL, ...FINAL_HERE] : FINAL).includes(
        last.ending,
      )
      const tried = new Set(attempts.map(({ copy }) => copy)).size
      // The same fault at two copies is the statement's.
      const isOwnFault = count(endings, ['damaged']) > 1
      if (typeof result !== 'string' && !isSpent && !isFinal && !isOwnFault)
        expect(tried, story).toBe(copies)
      // Only a silent peer may delay the first visit to a copy.
      const firsts = attempts.filter(
        (one) => attempts.find(({ copy }) => copy === one.copy) === one,
      )
      expect(firsts.at(-1)?.atMs, story).toBeLessThanOrEqual(1_000 * count(endings, ['silent']))
    }
  })

  it('a read that has crashed a server goes no further while another copy is silent', async () => {
    const endings = ['silent', 'crashed', 'answer']
    const { attempts, result } = await play(
      'an overloaded replica',
      'read',
      (_, at) => endings[at]!,
    )
    expect(attempts.map(({ ending }) => ending)).toEqual(['silent', 'crashed'])
    expect(String(result)).toContain('crashed while it ran')
  })

  it('the client hears of the first real failure', async () => {
    const explain = async (...endings: string[]) =>
      String(
        (await play('a calm replica', 'read', (_, at) => endings[at] ?? endings.at(-1)!)).result,
      )
    expect(await explain('crashed', 'behind')).toMatch(/crashed while it ran.*self is crashed/)
    expect(await explain('lost', 'behind')).toContain('self is lost')
    expect(await explain('damaged', 'down')).toContain('self is damaged')
    expect(await explain('lost', 'typo')).toContain('near is typo')
  })
})
