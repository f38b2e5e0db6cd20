/** Runs the section "Doubts and settings" of docs/guides/data-files.md in an empty folder. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { freePort } from '../support/processes/free-port.ts'
import { guideBlocks, GuideShell, missingLines } from '../support/processes/guide-shell.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const page = 'docs/guides/data-files.md'
const blocks = (await guideBlocks(page)).filter(({ section }) => section === 'Doubts and settings')

it(`the commands of ${page} show a refusal, and settle it`, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-data-files-'))
  const shell = await GuideShell.create({
    folder,
    dataDir: join(folder, 'node'),
    replacements: [
      [
        '--config shop.yaml',
        `--config shop.yaml --listen 127.0.0.1:${await freePort()} --http-listen off --postgres-listen off`,
      ],
    ],
  })
  onTestFinished(async () => {
    await shell.run('rdb stop')
    await rm(folder, { recursive: true, force: true })
  })
  const codes: unknown[] = []
  for (const { script, shown } of blocks) {
    const result = await shell.run(script)
    expect(missingLines(shown ?? '', result), result.stdout + result.stderr).toEqual([])
    codes.push(result.code)
  }
  expect(codes).toEqual([1, 0, 0])
})
