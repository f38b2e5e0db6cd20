/** The right to monitor, in the files of released versions and in the filter of statements. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { seesStatement } from '../../../../src/queries/log/recorded-statement.ts'
import { loadHttpTokens } from '../../../../src/servers/access/tokens/tokens-file.ts'

it('leaves the right only to those released tokens that have no limits', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-tokens-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const token = { digest: '0'.repeat(64), databases: 'all', writes: true, createdWallMs: 1 }
  const tokens = [
    { ...token, name: 'unlimited' },
    { ...token, name: 'reader', writes: false },
    { ...token, name: 'shop', databases: ['shop'] },
    { ...token, name: 'new', monitors: false },
  ]
  await writeFile(join(folder, 'http-tokens.json'), JSON.stringify({ tokens }), { mode: 0o600 })
  const loaded = await loadHttpTokens(folder)
  expect(loaded.map(({ monitors }) => monitors)).toEqual([true, false, false, false])
})

it('takes a name for its owner only with the same kind of proof', () => {
  const records = [
    { client: 'ann', credential: 'user' },
    { client: 'ann', credential: 'token' },
    { client: 'ann' },
    {},
  ] as const
  const ann = { client: 'ann', databases: 'all', writes: true } as const
  const seenBy = (rights: Parameters<typeof seesStatement>[0]): boolean[] =>
    records.map((record) => seesStatement(rights, record))
  expect(seenBy({ ...ann, credential: 'user' })).toEqual([true, false, false, false])
  expect(seenBy(ann)).toEqual([false, false, true, true])
  expect(seenBy({ ...ann, credential: 'peer' })).toEqual([false, false, false, false])
  expect(seenBy(null)).toEqual([true, true, true, true])
})
