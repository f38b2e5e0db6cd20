import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { decodeSettings } from '../../../../src/base/files/settings-text.ts'
import { readPassFile } from '../../../../src/engines/postgres/connections/pass-file.ts'
import { readService } from '../../../../src/engines/postgres/target/service-file.ts'
import { fromConfigFile } from '../../../../src/node/config/sources.ts'

it('drops a byte-order mark, and ends lines at carriage returns', () => {
  const bytes = Buffer.from('\ufeff# é\r\rb: 1\r\n')
  expect(decodeSettings(bytes, 'a.yaml', 'ERR_CONFIG_FILE')).toBe('# é\n\nb: 1\r\n')
})

it.each([
  ['UTF-16', Buffer.from('\ufeffa: 1\n', 'utf16le'), 1],
  ['UTF-16 without a mark', Buffer.from('a: 1\n', 'utf16le'), 1],
  ['Latin-1', Buffer.from('a: 1\nb: é\n', 'latin1'), 2],
])('refuses settings and passwords in %s', async (_, bytes, line) => {
  const folder = await mkdtemp(join(tmpdir(), 'mesh-settings-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const path = join(folder, 'file')
  await writeFile(path, bytes, { mode: 0o600 })
  const refusal = (code: string): unknown =>
    expect.objectContaining({
      code,
      message: `line ${line} of ${path} is not UTF-8 text`,
      nextStep: 'Save the file as UTF-8.',
    })
  expect(() => fromConfigFile(path, folder)).toThrow(refusal('ERR_CONFIG_FILE'))
  expect(() => readService('a', { PGSERVICEFILE: path })).toThrow(refusal('ERR_DATABASE_PATH'))
  const key = { host: 'h', port: 1, database: 'd', user: 'u' }
  await expect(readPassFile(path, key)).rejects.toEqual(refusal('ERR_DATABASE_PATH'))
})
