import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { LOG_COPY_BYTES_MAX, LogCopy } from '../../../../src/cli/logs/log-copy.ts'
import { readLog } from '../../../../src/cli/logs/log-reader.ts'
import { FakeProcess } from '../fake-context.ts'

let folder = ''
let path = ''
beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'reedbase-logs-'))
  path = join(folder, 'node.log')
})
afterEach(() => fs.rmSync(folder, { recursive: true }))

const time = new Date(2026, 6, 14, 14, 3, 7, 42).toISOString()
const start = '2026-07-14 14:03:07.042 info  '
const line = (fields: object): string =>
  `${JSON.stringify({ level: 'info', time, msg: 'text', ...fields })}\n`
const logs = (...flags: string[]) => new FakeProcess().run('logs', '--data-dir', folder, ...flags)
const event = (type: string, reason: string, evidence?: string) => ({
  event: { type, name: 'two', reason, evidence },
})

describe('rdb logs', () => {
  it.each([
    [event('member-joined', 'came back; restarted'), 'two came back'],
    [event('member-failed', 'long', 'probe'), 'two failed: it does not answer'],
    [event('member-failed', 'new reason', 'new'), 'two failed: new reason'],
    [event('later-type', 'reason'), 'text'],
    [{ err: { message: 'no space' }, nextStep: 'Free some.' }, 'text (no space). Next: Free some.'],
    [{ msg: 'a\u001b[2J\nb\u009b', event: null }, String.raw`a\u001b[2J\nb\u009b`],
  ])('prints %j in one line, or whole with --json', async (fields, text) => {
    fs.writeFileSync(path, line(fields))
    expect(await logs()).toEqual({ code: 0, stdout: `${start}${text}\n`, stderr: '' })
    expect((await logs('--json')).stdout).toBe(line(fields))
  })

  it('keeps other text, and the entry behind a torn one', async () => {
    fs.writeFileSync(path, `null\n\0\0{"lev${line({})}\ncrash`)
    expect((await logs()).stdout).toBe(`null\n{"lev\n${start}text\ncrash\n`)
    expect((await logs('--json', '-n', '1')).stdout).toBe('{"msg":"crash"}\n')
  })

  it.each([0, 1, 199, 200, 201, 300, 999])('prints the last %i lines of both files', async (n) => {
    const lines = Array.from({ length: 300 }, (_, index) => `${index} ${'€'.repeat(300)}\n`)
    fs.writeFileSync(`${path}.1`, lines.slice(0, 100).join(''))
    fs.writeFileSync(path, lines.slice(100).join(''))
    expect((await logs('-n', String(n))).stdout).toBe(lines.slice(Math.max(0, 300 - n)).join(''))
  })

  it('explains a missing log, an unreadable one and a wrong count', async () => {
    expect((await logs()).stderr).toMatch(/there is no log in .*\nnext: Choose the node/)
    expect((await logs('-n', 'x')).stderr).toContain('--lines "x" is not a count')
    fs.mkdirSync(path)
    expect((await logs()).stderr).toContain(`cannot read ${path}`)
  })

  it('stops following at a closed pipe and at Ctrl-C', async () => {
    fs.writeFileSync(path, 'a\n')
    const args = ['logs', '--follow', '--data-dir', folder]
    const closed = await new FakeProcess({ closesAfterWrites: 0 }).run(...args)
    expect(closed).toMatchObject({ code: 0, stderr: '' })
    const process = new FakeProcess()
    const outcome = process.run(...args)
    await vi.waitUntil(() => process.stdout.text(), 10_000)
    process.signal('SIGINT')
    expect(await outcome).toEqual({ code: 130, stdout: 'a\n', stderr: '' })
  })

  it('follows through half lines, truncation and renaming', async () => {
    fs.writeFileSync(path, 'one\ntw')
    const steps = [
      () => fs.appendFileSync(path, 'o\n'),
      () => fs.writeFileSync(path, 'three\n'),
      () => fs.renameSync(path, `${path}.1`),
      () => fs.writeFileSync(path, ''),
      () => {
        fs.appendFileSync(`${path}.1`, 'four\n')
        fs.appendFileSync(path, 'five\n')
      },
    ]
    const wait = async (): Promise<void> => (steps.shift() ?? expect.unreachable)()
    const seen: string[] = []
    for await (const lines of readLog(folder, { last: Infinity, wait }))
      if (seen.push(...lines) >= 5) break
    expect(seen).toEqual(['one', 'two', 'three', 'four', 'five'])
  })
})

describe('the copy of a log', () => {
  it('waits for the start, counts dropped lines, and rotates', async () => {
    const copy = new LogCopy(folder)
    for (const text of ['x'.repeat(LOG_COPY_BYTES_MAX), 'a', 'b']) copy.add(`${text}\n`)
    await copy.flush()
    expect(fs.readdirSync(folder)).toEqual([])
    copy.start({ warn: vi.fn() })
    copy.add('c\n')
    await vi.waitFor(() => expect(fs.statSync(path).size).toBe(2), 10_000)
    expect((await logs('-n', '2')).stdout).toBe('2 more lines went only to stdout\nc\n')
  })

  it('warns once while it cannot write, and then goes on', async () => {
    fs.mkdirSync(path)
    const copy = new LogCopy(folder)
    const warn = vi.fn(() => copy.add('warning\n'))
    copy.start({ warn })
    await copy.flush()
    fs.rmdirSync(path)
    copy.add('a\n')
    await copy.flush()
    expect([warn.mock.calls.length, (await logs()).stdout]).toEqual([1, 'a\n'])
  })
})
