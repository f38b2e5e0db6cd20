import * as fs from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import {
  clearFormerStore,
  holdCopy,
  leaveCopy,
  mainVersion,
} from '../../../../src/base/builds/build-store.ts'
import { lockFile } from '../../../../src/base/files/file-lock.ts'

let folder: string
const MAIN = 'dist/bundle/main.js'
const hold = () => holdCopy(join(folder, 'installed'), join(folder, 'store'))

function write(path: string, text: string) {
  fs.mkdirSync(dirname(join(folder, 'installed', path)), { recursive: true })
  fs.writeFileSync(join(folder, 'installed', path), text)
}

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'reedbase-builds-'))
  write(MAIN, 'first')
})
afterEach(() => fs.rmSync(folder, { recursive: true }))

it('shares one copy of a build, which a rebuild leaves alone', () => {
  const first = hold()
  expect(hold()).toBe(first)
  write(MAIN, 'second')
  expect(fs.readFileSync(join(hold(), MAIN), 'utf8')).toBe('second')
  expect(fs.readFileSync(join(first, MAIN), 'utf8')).toBe('first')
})

it.each([true, false])('copies the source maps if Node reads them: %s', (isEnabled) => {
  const before = process.sourceMapsEnabled
  onTestFinished(() => process.setSourceMapsEnabled(before))
  process.setSourceMapsEnabled(isEnabled)
  write(`${MAIN}.map`, '{}')
  expect(fs.existsSync(join(hold(), `${MAIN}.map`))).toBe(isEnabled)
})

it('does not use a copy with a damaged file', () => {
  fs.truncateSync(join(hold(), MAIN))
  expect(fs.readFileSync(join(hold(), MAIN), 'utf8')).toBe('first')
})

it('gives each package the version of a dependency that it had', () => {
  for (const name of ['pino', 'yaml']) {
    write(`node_modules/${name}/package.json`, '{ "dependencies": { "shared": "*" } }')
    write(
      `node_modules/${name}/index.js`,
      'module.exports = require("shared/package.json").version',
    )
  }
  write('node_modules/shared/package.json', '{ "version": 1, "dependencies": { "pino": "*" } }')
  write('node_modules/yaml/node_modules/shared/package.json', '{ "version": 2 }')
  const load = createRequire(join(hold(), MAIN))
  expect([load('pino'), load('yaml')]).toEqual([1, 2])
})

it.each([
  ['runs', {}, true],
  ['has ended', { 1: '1' }, false],
  ['ran before the last boot', { 2: 'earlier', 3: '1' }, false],
  ['is in another container', { 1: '1', 3: '1' }, true],
  ['has ended under another host name', { 1: '1', 4: 'before' }, false],
  ['is on another host', { 2: 'other', 4: 'elsewhere' }, true],
])(
  'deletes an old copy only if nobody uses it: its user without a lock %s',
  (_, fields, isKept) => {
    const old = hold()
    const [user = ''] = fs.readdirSync(join(old, 'users'))
    const changed = Object.assign(user.split('@').slice(0, 5), fields).join('@')
    fs.renameSync(join(old, 'users', user), join(old, 'users', changed))
    fs.utimesSync(old, 0, 0)
    write(MAIN, 'second')
    hold()
    expect(fs.readdirSync(dirname(old))).toHaveLength(isKept ? 2 : 1)
  },
)

it.each([
  ['keeps the copy of a running', fs.linkSync, 2],
  ['deletes the copy of an ended', (_: string, path: string) => fs.writeFileSync(path, ''), 1],
])('%s container', (_, createUser, copies) => {
  const users = join(hold(), 'users')
  const own = join(users, fs.readdirSync(users)[0] ?? '')
  createUser(own, join(users, '1@1@earlier@1@elsewhere@0@locked'))
  fs.unlinkSync(own)
  write(MAIN, 'second')
  expect(fs.readdirSync(dirname(hold()))).toHaveLength(copies)
})

it('keeps a native library that an installation overwrites in place', () => {
  const library = 'dist/bundle/libduckdb.so'
  write(library, 'first')
  const copy = hold()
  write(library, 'second')
  expect(fs.readFileSync(join(copy, library), 'utf8')).toBe('first')
})

it.each([
  ['keeps the copy of a running', true, 2],
  ['deletes the copy of a long ended', false, 1],
])('%s container without locks', async (_, isRunning, copies) => {
  const sqlite = vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined)
  vi.useFakeTimers({ toFake: ['setInterval'] })
  onTestFinished(() => {
    sqlite.mockRestore()
    vi.useRealTimers()
  })
  const users = join(hold(), 'users')
  const [user = ''] = fs.readdirSync(users)
  fs.utimesSync(join(users, user), 0, 0)
  if (isRunning) {
    vi.advanceTimersByTime(3_600_000)
    await vi.waitUntil(() => fs.statSync(join(users, user)).mtimeMs > 0)
  }
  fs.renameSync(join(users, user), join(users, user.split('@').with(3, '1').join('@')))
  write(MAIN, 'second')
  expect(fs.readdirSync(dirname(hold()))).toHaveLength(copies)
})

/** Holds a copy, and returns it with the function that runs when its process ends. */
function holdUntilExit(): { readonly copy: string; readonly exit: () => void } {
  const installed = join(folder, 'installed')
  const version = mainVersion(installed)
  const copy = hold()
  return { copy, exit: () => leaveCopy(copy, installed, version) }
}

function endUsers(copy: string): void {
  const users = join(copy, 'users')
  for (const user of fs.readdirSync(users)) fs.unlinkSync(join(users, user))
  fs.writeFileSync(join(users, '1@1@earlier@1@elsewhere@0@locked'), '')
}

it('keeps only the copy of the present installation when its last user ends', () => {
  const old = hold()
  write(MAIN, 'second')
  const { copy, exit } = holdUntilExit()
  endUsers(old)
  exit()
  expect([fs.existsSync(old), fs.existsSync(copy)]).toEqual([false, true])
})

it.each([
  ['replaced', () => fs.utimesSync(join(folder, 'installed', MAIN), 0, 0)],
  ['removed', () => fs.rmSync(join(folder, 'installed'), { recursive: true })],
])('deletes the copy of a %s installation when its last user ends', (_, change) => {
  const { exit } = holdUntilExit()
  change()
  exit()
  expect(fs.readdirSync(join(folder, 'store'))).toEqual([])
})

it('keeps the copy of a removed installation while another process uses it', () => {
  const { copy, exit } = holdUntilExit()
  const other = join(copy, 'users', '1@1@earlier@1@elsewhere@0@locked')
  fs.writeFileSync(other, '')
  onTestFinished(lockFile(other) ?? expect.unreachable())
  fs.rmSync(join(folder, 'installed'), { recursive: true })
  exit()
  expect(fs.readFileSync(join(copy, MAIN), 'utf8')).toBe('first')
})

it('clears a former store of unused copies, and of nothing else', () => {
  const unused = hold()
  write(MAIN, 'second')
  const used = hold()
  const foreign = join(folder, 'store', '0123456789abcdef')
  fs.mkdirSync(foreign)
  fs.utimesSync(foreign, 0, 0)
  endUsers(unused)
  clearFormerStore(join(folder, 'store'))
  expect([unused, used, foreign].map((path) => fs.existsSync(path))).toEqual([false, true, true])
})

it("leaves the user's files alone whose names look like those of copies", () => {
  const own = [
    '2027010412000000/notes.txt',
    '2027010412000001/deleted/notes.txt',
    `0123456789abcdef-stable/${MAIN}`,
    'b'.repeat(16),
  ]
  const paths = own.map((path) => join(folder, 'store', path))
  for (const path of own) write(`../store/${path}`, 'mine')
  for (const name of fs.readdirSync(join(folder, 'store')))
    fs.utimesSync(join(folder, 'store', name), 0, 0)
  holdUntilExit().exit()
  expect(paths.filter((path) => !fs.existsSync(path))).toEqual([])
})

it('deletes what an interrupted deletion has left', () => {
  write('dist/build.txt', 'a')
  const copy = hold()
  fs.rmSync(join(copy, 'users'), { recursive: true })
  const aside = join(folder, 'store', '0123456789abcdef-aaaaaa')
  fs.mkdirSync(join(aside, 'deleted/dist'), { recursive: true })
  for (const path of [copy, aside]) fs.utimesSync(path, 0, 0)
  write(MAIN, 'second')
  expect(fs.readdirSync(dirname(hold()))).toHaveLength(1)
})
