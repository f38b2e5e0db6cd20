import { mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import {
  HTTP_TOKENS_FILE,
  loadHttpTokens,
} from '../../../../../src/servers/access/tokens/tokens-file.ts'
import { findToken, namedToken } from '../../../../../src/servers/http/protection/known-tokens.ts'
import { FakeProcess } from '../../fake-context.ts'

let dataDir = ''
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'tokens-'))
})
afterEach(async () => {
  await rm(dataDir, { recursive: true })
})

const control = (): unknown => ({ databases: [], listedServers: [] })
const rdb = async (...args: string[]) =>
  await new FakeProcess({ control }).run(...args, '--data-dir', dataDir)

it('creates a token that the server knows, with its rights, and removes it', async () => {
  const { code, stdout } = await rdb('tokens:add', 'grafana', '--read-only', '--db', 'stock')
  expect(code).toBe(0)
  const known = (await loadHttpTokens(dataDir)).map(namedToken)
  expect(findToken(known, stdout.trim())?.rights).toEqual({
    client: 'grafana',
    credential: 'token',
    monitors: false,
    databases: ['stock'],
    writes: false,
  })
  expect((await stat(join(dataDir, HTTP_TOKENS_FILE))).mode & 0o777).toBe(0o600)
  expect((await rdb('tokens:list')).stdout).toMatch(/grafana .*stock .*read .*2026-01-01/)
  expect((await rdb('tokens:add', 'grafana')).stderr).toContain('there is a token grafana')
  expect((await rdb('tokens:remove', 'grafana')).code).toBe(0)
  expect(await loadHttpTokens(dataDir)).toEqual([])
  expect((await rdb('tokens:remove', 'grafana')).stderr).toContain('no token is called grafana')
})
