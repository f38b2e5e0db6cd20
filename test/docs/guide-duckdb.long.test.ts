/** Runs docs/guides/duckdb.md at the README's two nodes, with free ports. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { expectOnlyWarnings, OF_A_KILLED_NODE } from '../support/expected-warnings.ts'
import { guideBlocks } from '../support/processes/guide-shell.ts'
import { until } from '../support/processes/nodes.ts'
import { killNodesIn, runWithPid, startAsInReadme } from '../support/processes/readme-start.ts'

expectOnlyWarnings(...OF_A_KILLED_NODE)

const page = 'docs/guides/duckdb.md'

it(`${page}: its commands end well, and print what it shows`, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-duckdb-guide-'))
  onTestFinished(async () => {
    await killNodesIn(folder)
    await rm(folder, { recursive: true, force: true, maxRetries: 10 })
  })
  const shell = await startAsInReadme(folder)
  const blocks = await guideBlocks(page)
  expect(blocks.filter(({ shown }) => shown !== null)).toHaveLength(3)
  for (const { script, shown } of blocks) {
    const { code, stdout, stderr } = await runWithPid(shell, script)
    expect([script, code], stderr).toEqual([script, 0])
    expect(stdout.replaceAll('\r\n', '\n')).toContain(shown ?? '')
    if (script.startsWith('rdb members'))
      await until('one to be listed as failed', async () =>
        /one .*failed/.test((await shell.run(script)).stdout),
      )
  }
})
