import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { answerOfCommand } from '../../../src/cli/commands/messages/message-command.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'rdb-command-'))
})
afterEach(() => rm(folder, { recursive: true }))

function run(script: string, signal = new AbortController().signal, isRequest = true) {
  const from = { peerId: 'a', name: 'db1' }
  const message = {
    type: 'job',
    body: 'text',
    from,
    priority: 'normal',
    isRequest,
    signal,
  } as const
  return answerOfCommand(['sh', '-c', script], message, String, process.env)
}

it('gives a command the message, and returns what it prints', async () => {
  expect(await run('cat; echo " $REEDBASE_MESSAGE_TYPE $REEDBASE_MESSAGE_FROM"')).toBe(
    'text job db1',
  )
  await expect(run('exit 3')).rejects.toThrow('sh ended with 3')
  await expect(run('yes')).rejects.toThrow('printed more than')
})

it('returns output that is not UTF-8 as bytes', async () => {
  expect([...(await run("printf '\\377a\\n'"))]).toEqual([0xff, 0x61, 0x0a])
})

it('lets the command of a message without a reply outlast its sender', async () => {
  expect(await run('sleep 0.1; echo done', AbortSignal.abort(), false)).toBe('done')
})

it('ends all processes of a request whose sender has stopped waiting', async () => {
  const aborter = new AbortController()
  const file = join(folder, 'started')
  // The second process holds the output open, for which the answer waits.
  const ended = expect(run(`sleep 60 & echo yes > ${file}; wait`, aborter.signal)).rejects.toThrow(
    'sh ended with SIGTERM',
  )
  await vi.waitFor(async () => expect(await readFile(file, 'utf8')).toBe('yes\n'), 30_000)
  aborter.abort()
  await ended
})

it('reports a command that does not exist', async () => {
  const from = { peerId: 'a', name: 'a' }
  const { signal } = new AbortController()
  await expect(
    answerOfCommand(
      ['/no/such'],
      { type: 'job', body: '', from, priority: 'normal', signal },
      String,
      {},
    ),
  ).rejects.toThrow('ENOENT')
})
