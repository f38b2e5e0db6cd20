/**
 * Runs docs/guides/user.md at the README's two nodes. Their loads are pinned, so that the machine
 * decides no route.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type GuideBlock, guideBlocks, missingLines } from '../support/processes/guide-shell.ts'
import { type CommandResult, until } from '../support/processes/nodes.ts'
import { killNodesIn, startAsInReadme } from '../support/processes/readme-start.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const page = 'docs/guides/user.md'
const blocks = await guideBlocks(page)
/** It finds what is wrong with the machine that runs the tests. */
const isJudgement = ({ script }: GuideBlock): boolean => script.includes('rdb doctor')

const ran: Array<{ readonly block: GuideBlock; readonly result: CommandResult }> = []
let folder: string

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-user-guide-'))
  const shell = await startAsInReadme(folder)
  for (const name of ['one', 'two'])
    await shell.run(`rdb drill --cpu 12 --memory 40 --for 1h --node ${name}`)
  await until('one to hear of the load of two', async () =>
    /two .*Healthy \(drill\).*\dms/.test((await shell.run('rdb db:nodes sales')).stdout),
  )
  for (const block of blocks) {
    const result = await shell.run(block.script)
    // Only this test pins the loads.
    ran.push({ block, result: { ...result, stdout: result.stdout.replaceAll(' (drill)', '') } })
  }
})
afterAll(async () => {
  await killNodesIn(folder)
  await rm(folder, { recursive: true, force: true, maxRetries: 10 })
})

describe(page, () => {
  it('its commands end well', () => {
    expect(ran.length).toBeGreaterThan(6)
    for (const {
      block,
      result: { code, stderr },
    } of ran)
      expect([
        block.script,
        isJudgement(block) ? [0, 1].includes(code ?? -1) : code,
        stderr,
      ]).toEqual([block.script, isJudgement(block) ? true : 0, expect.any(String)])
  })

  it('what it shows comes out', () => {
    const shown = ran.filter(({ block }) => block.shown !== null)
    expect(shown.length).toBeGreaterThan(3)
    for (const { block, result } of shown)
      expect(
        [block.script, missingLines(block.shown ?? '', result)],
        `${result.stdout}${result.stderr}`,
      ).toEqual([block.script, []])
  })

  it('its answers are the data', () => {
    const stdout = ran.map(({ result }) => result.stdout).join('')
    expect(stdout).toContain('{"region":"south"}\n')
    expect(stdout).toContain('{"orders":3}\n')
    expect(stdout).toContain('{"price":"12.340","day":"2024-05-06"}\n{"n":1}\n{"n":2}\n')
    expect(stdout).toMatch(/│ orders +│ +3 │ orders\.csv/)
  })
})
