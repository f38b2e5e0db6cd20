import { once } from 'node:events'
import { existsSync, utimesSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { removeLeftovers } from '../../../../src/base/files/leftovers.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { fixtureFolder } from '../../../support/fixture-folder.ts'

it('removes what a killed node has left, and nothing else', async () => {
  const draft = 'a.0123456789ab.tmp'
  const left = [
    'node.sock',
    'e17.sock',
    draft,
    `copies/a/${draft}`,
    'spill/a/duckdb_temp_block-1.block',
  ]
  const kept = ['notes.tmp', 'app.sock', `copies/a/primary/${draft}`, `new-${draft}`]
  const names = [...left, ...kept]
  const folder = fixtureFolder(Object.fromEntries(names.map((name) => [name, ''])))
  for (const name of names) if (!name.startsWith('new-')) utimesSync(join(folder, name), 0, 0)
  await removeLeftovers(folder, silentLog)
  expect(names.filter((name) => existsSync(join(folder, name)))).toEqual(kept)
})

it('refuses a folder whose socket answers', async () => {
  const folder = fixtureFolder({ 'e1.sock': '' })
  const server = createServer().listen(join(folder, 'node.sock'))
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  await expect(removeLeftovers(folder, silentLog)).rejects.toMatchObject({
    code: 'ERR_DATA_DIR_LOCKED',
  })
  expect(existsSync(join(folder, 'e1.sock'))).toBe(true)
})
