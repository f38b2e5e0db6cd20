/** Runs docs/guides/duckdb.md in an empty folder, with free ports. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'
import { guideBlocks, GuideShell } from '../support/processes/guide-shell.ts'

expectOnlyWarnings()

const page = 'docs/guides/duckdb.md'

it(`${page}: its commands end well, and print what it shows`, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-duckdb-guide-'))
  const ports = '--listen 127.0.0.1:0 --http-listen off --postgres-listen off'
  const shell = await GuideShell.create({
    folder,
    replacements: [['--background', `--background ${ports}`]],
  })
  onTestFinished(async () => {
    // Where a block failed before the one that ends them.
    for (const dataDir of ['.reedbase-2', '.reedbase'])
      await shell.run(`rdb stop --data-dir ${dataDir}`)
    await rm(folder, { recursive: true, force: true })
  })
  const blocks = await guideBlocks(page)
  expect(blocks.filter(({ shown }) => shown !== null)).toHaveLength(2)
  for (const { script, shown } of blocks) {
    const { code, stdout, stderr } = await shell.run(script)
    expect([script, code], stderr).toEqual([script, 0])
    expect(stdout.replaceAll('\r\n', '\n')).toContain(shown ?? '')
  }
})
