/** Needs real time, because no call sets the birth time of a folder. */
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { unusedPackagesNotice } from '../../../src/base/builds/bundled-packages.ts'

it('names a package that npm has replaced moments after the installation', async () => {
  const modules = join(mkdtempSync(join(tmpdir(), 'reedbase-update-')), 'node_modules')
  onTestFinished(() => rmSync(dirname(modules), { recursive: true }))
  const write = (path: string, content: object): void => {
    mkdirSync(dirname(join(modules, path)), { recursive: true })
    writeFileSync(join(modules, path), JSON.stringify(content))
  }
  write('fixed/package.json', { name: 'fixed', version: '1.0.0' })
  write('drifted/package.json', { name: 'drifted', version: '1.0.1' })
  write('pg/package.json', {
    name: 'pg',
    version: '1.0.0',
    dependencies: { fixed: '*', drifted: '*' },
  })
  write('mesh/package.json', { dependencies: { pg: '*' } })
  write('mesh/dist/bundle/packages.json', { pg: ['1.0.0'], fixed: ['1.0.0'], drifted: ['1.0.0'] })
  write('.package-lock.json', {})
  const root = join(modules, 'mesh')
  expect(unusedPackagesNotice(root)?.level).toBe('debug')

  await expect.poll(() => Date.now() - statSync(root).birthtimeMs).toBeGreaterThan(2_100)
  rmSync(join(modules, 'fixed'), { recursive: true })
  write('fixed/package.json', { name: 'fixed', version: '1.0.1' })
  expect(unusedPackagesNotice(root)).toMatchObject({
    level: 'info',
    text: expect.stringContaining(': fixed 1.0.0, not 1.0.1.'),
  })
})
