import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { unusedPackagesNotice } from '../../../../src/base/builds/bundled-packages.ts'
import { packageFindings } from '../../../../src/cli/commands/doctor/host-checks.ts'

const INDIRECT = ['a', 'b', 'c', 'd']

function noticeWith({
  pg = '8.0.0',
  protocol = '1.0.0',
  pino = '1.0.0',
  others = '1.0.0',
  own = {},
  updated = [] as readonly string[],
}) {
  const project = mkdtempSync(join(tmpdir(), 'reedbase-packages-'))
  onTestFinished(() => rmSync(project, { recursive: true }))
  const each = (value: unknown) => Object.fromEntries(INDIRECT.map((name) => [name, value]))
  const files = {
    '../package.json': own,
    'mesh/package.json': { dependencies: { alias: '*', pino: '*' } },
    'mesh/dist/bundle/packages.json': { pg: ['8.0.0'], protocol: ['1.0.0'], ...each(['1.0.0']) },
    'alias/package.json': {
      name: 'pg',
      version: pg,
      dependencies: { protocol: '*', ...each('*') },
    },
    'protocol/package.json': { name: 'protocol', version: protocol },
    'pino/package.json': { name: 'pino', version: pino },
    ...Object.fromEntries(
      INDIRECT.map((name) => [`${name}/package.json`, { name, version: others }]),
    ),
  }
  for (const [name, content] of Object.entries(files)) {
    const path = join(project, 'node_modules', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, JSON.stringify(content))
  }
  const later = new Date(Date.now() + 3_600_000)
  for (const name of updated) utimesSync(join(project, 'node_modules', name), later, later)
  return unusedPackagesNotice(join(project, 'node_modules/mesh'))
}

it('says nothing of equal versions, or of packages outside the bundle', () => {
  expect(noticeWith({ pino: '2.0.0' })).toBeNull()
})

it('warns of an override, and notes a package that was updated later', () => {
  const fixed = noticeWith({ protocol: '1.0.1', others: '1.0.1', updated: ['protocol'] })
  expect([noticeWith({ pg: '8.1.0' }), fixed]).toMatchObject([
    { level: 'warn', text: expect.stringContaining(': pg 8.0.0, not 8.1.0.') },
    { level: 'info', text: expect.stringContaining(': protocol 1.0.0, not 1.0.1.') },
  ])
  expect(packageFindings(fixed)).toMatchObject([{ level: 'warn' }])
})

it('leaves the differences of a fresh installation to doctor', () => {
  const notice = noticeWith({ others: '1.0.1' })
  expect(notice?.level).toBe('debug')
  expect(packageFindings(notice)).toMatchObject([
    {
      level: 'ok',
      text: expect.stringContaining('4 indirect dependencies'),
      packages: INDIRECT.map((name) => `${name} 1.0.0, not 1.0.1`),
    },
  ])
})

it('names only the first of many updated packages', () => {
  expect(noticeWith({ others: '1.0.1', updated: INDIRECT })?.text).toContain(
    'c 1.0.0, not 1.0.1; and 1 more, which rdb doctor --json lists.',
  )
})

it.each([
  { overrides: { protocol: '1.2.0' } },
  { overrides: { pg: { 'protocol@^1': '1.2.0' } } },
  { resolutions: { '**/pg/protocol': '1.2.0' } },
  { pnpm: { overrides: { 'pg@8>protocol': '1.2.0' } } },
])('names an indirect package among them that the project overrides: %j', (own) => {
  expect(noticeWith({ protocol: '1.2.0', others: '1.0.1', own })).toMatchObject({
    level: 'warn',
    text: expect.stringContaining(': protocol 1.0.0, not 1.2.0.'),
  })
})

it('warns instead of failing in the middle of an installation', () => {
  expect(unusedPackagesNotice(join(tmpdir(), 'absent'))?.text).toContain('cannot be compared')
})
