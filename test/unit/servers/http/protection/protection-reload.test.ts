import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import {
  HTTP_TOKENS_FILE,
  saveHttpTokens,
} from '../../../../../src/servers/access/tokens/tokens-file.ts'
import { parseNodeOptions } from '../../../../../src/node/config/options.ts'
import {
  loadProtection,
  type Protection,
} from '../../../../../src/servers/http/protection/protection.ts'
import { ProtectionReload } from '../../../../../src/servers/http/protection/protection-reload.ts'
import {
  CERTIFICATE,
  CERTIFICATE_KEY,
} from '../../../../integration/servers/loopback-certificate.ts'
import { createRecordingLog } from '../../../../support/log.ts'

let dataDir = ''
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'protection-reload-'))
})
afterEach(async () => {
  await rm(dataDir, { recursive: true })
})

it('reports which files have changed, and applies them', async () => {
  const deps = { dataDir, log: createRecordingLog() }
  const write = async (name: string, text: string): Promise<void> => {
    await writeFile(join(dataDir, name), text, { mode: 0o600 })
  }
  await write('token', 'sixteen-letters!')
  const plain = parseNodeOptions({ http: { tokenFile: 'token' } }, dataDir).http
  const applied: Protection[] = []
  const reload = new ProtectionReload(await loadProtection(plain, deps), deps, (next) => {
    applied.push(next)
  })
  expect(await reload.prepare(plain)).toMatchObject({ changed: [], needsRestart: [] })

  await write('token', 'other-sixteen-letters')
  const token = {
    name: 'grafana',
    digest: '0'.repeat(64),
    writes: false,
    monitors: false,
    createdWallMs: 1,
  }
  await saveHttpTokens(dataDir, [{ ...token, databases: 'all' }])
  const changes = await reload.prepare(plain)
  expect(changes.changed).toEqual(['http.tokenFile', HTTP_TOKENS_FILE])
  expect(applied).toEqual([])
  changes.apply()
  expect(applied).toMatchObject([{ token: 'other-sixteen-letters', tokens: [token] }])

  await write('cert', CERTIFICATE)
  await write('key', CERTIFICATE_KEY)
  const secure = { ...plain, tlsCert: join(dataDir, 'cert'), tlsKey: join(dataDir, 'key') }
  const switched = await reload.prepare(secure)
  expect(switched).toMatchObject({ changed: [], needsRestart: ['http.tlsCert', 'http.tlsKey'] })
  switched.apply()
  expect(applied.at(-1)?.tls).toBeNull()
})

it('keeps the path of the certificate in use with it', async () => {
  const deps = { dataDir, log: createRecordingLog() }
  for (const [name, text] of Object.entries({
    old: CERTIFICATE,
    renewed: CERTIFICATE,
    key: CERTIFICATE_KEY,
  }))
    await writeFile(join(dataDir, name), text, { mode: 0o600 })
  const optionsOf = (cert: string) =>
    parseNodeOptions({ http: { tlsCert: cert, tlsKey: 'key' } }, dataDir).http
  const reload = new ProtectionReload(
    await loadProtection(optionsOf('old'), deps),
    deps,
    () => undefined,
  )
  const prepared = await reload.prepare(optionsOf('renewed'))
  expect(reload.inUse.tls?.certPath).toBe(join(dataDir, 'old'))
  prepared.apply()
  expect(reload.inUse.tls?.certPath).toBe(join(dataDir, 'renewed'))
})
