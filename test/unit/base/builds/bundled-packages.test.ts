import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { unusedPackagesNotice } from '../../../../src/base/builds/bundled-packages.ts'

function noticeWith({ pg = '8.0.0', protocol = '1.0.0', pino = '1.0.0' }) {
  const root = mkdtempSync(join(tmpdir(), 'reedbase-packages-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const files = {
    'package.json': { dependencies: { alias: '*', pino: '*' } },
    'dist/bundle/packages.json': { pg: ['8.0.0'], protocol: ['1.0.0'] },
    'node_modules/alias/package.json': { name: 'pg', version: pg, dependencies: { protocol: '*' } },
    'node_modules/protocol/package.json': { name: 'protocol', version: protocol },
    'node_modules/pino/package.json': { name: 'pino', version: pino },
  }
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), JSON.stringify(content))
  }
  return unusedPackagesNotice(root)
}

it('says nothing of equal versions, or of packages outside the bundle', () => {
  expect(noticeWith({ pino: '2.0.0' })).toBeNull()
})

it('warns of an override, and notes a package that has drifted', () => {
  expect([noticeWith({ pg: '8.1.0' }), noticeWith({ protocol: '1.0.1' })]).toMatchObject([
    { level: 'warn', text: expect.stringContaining(': pg 8.0.0, not 8.1.0.') },
    { level: 'info', text: expect.stringContaining(': protocol 1.0.0, not 1.0.1.') },
  ])
})

it('warns instead of failing in the middle of an installation', () => {
  expect(unusedPackagesNotice(join(tmpdir(), 'absent'))?.text).toContain('cannot be compared')
})
