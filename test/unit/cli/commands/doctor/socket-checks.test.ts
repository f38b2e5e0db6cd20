import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { socketFindings } from '../../../../../src/cli/commands/doctor/socket-checks.ts'

const folder = mkdtempSync(join(tmpdir(), 'mesh-socket-'))
writeFileSync(join(folder, '.s.PGSQL.5433'), '')
afterAll(() => rmSync(folder, { recursive: true }))

it.each(['127.0.0.1', 'localhost', '[::1]'])('names the socket of a server at %s', (host) => {
  const [finding] = socketFindings(
    [{ name: 'bank', path: `postgres://mesh@${host}:5433/bank` }],
    folder,
  )
  expect(finding?.level).toBe('ok')
  expect(finding?.text).toContain(`?host=${folder}&port=5433`)
})

it.each([
  ['another port', 'postgres://localhost:5434/bank'],
  ['another host', 'postgres://db.example:5433/bank'],
  ['another address', 'postgres://localhost:5433/bank?hostaddr=192.0.2.1'],
  ['several hosts', 'postgres://localhost:5433,db.example:5433/bank'],
  ['a demand for TLS', 'postgres://localhost:5433/bank?sslmode=require'],
  ['the socket itself', `postgres:///bank?host=${folder}&port=5433`],
  ['a wrong URL', 'postgres://localhost:5433'],
  ['a file', 'bank.duckdb'],
])('gives no advice for %s', (_, path) => {
  expect(socketFindings([{ name: 'bank', path }], folder)).toEqual([])
})
