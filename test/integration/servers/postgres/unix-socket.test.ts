import { once } from 'node:events'
import { chmod, mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { createConnection, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { UnixSocket } from '../../../../src/servers/postgres/unix-socket.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp('/tmp/rdb-socket-')
  return () => chmod(folder, 0o700).then(() => rm(folder, { recursive: true }))
})

function serverCalled(name: string) {
  const server = createServer((client) => client.on('error', () => client.destroy()).end(name))
  onTestFinished(() => void server.close())
  return server
}

async function share(name: string) {
  const log = { info: vi.fn(), warn: vi.fn() }
  const socket = new UnixSocket(folder, 7432, log)
  onTestFinished(() => socket.leave())
  await socket.open(serverCalled(name), true)
  const warnings = () => log.warn.mock.calls.map(([, message]) => String(message))
  return { socket, path: socket.path, log, warnings }
}

it('stays away from a socket that another program has taken', async () => {
  const { socket, path, warnings } = await share('node')
  const server = serverCalled('server')
  await once(server.listen(join(folder, 'server')), 'listening')
  await rename(join(folder, 'server'), path)
  await expect.poll(warnings).toEqual([expect.stringContaining('another program listens there')])
  await socket.leave()
  expect(await text(createConnection(path))).toBe('server')
})

it('warns of a folder that was deleted, and makes no link that leads nowhere', async () => {
  const { log, warnings } = await share('node')
  await rm(folder, { recursive: true })
  await mkdir(folder)
  await expect.poll(warnings).toEqual([expect.stringContaining('its socket was deleted')])
  expect([log.info.mock.calls, await readdir(folder)]).toEqual([[], []])
})

it.each(['333', '1333'])(
  'is shared in a folder of mode %s, which nobody can list',
  async (mode) => {
    await chmod(folder, mode)
    const old = await share('old')
    const newest = await share('newest')
    expect(await text(createConnection(old.path))).toBe('newest')
    await newest.socket.leave()
    await expect.poll(() => text(createConnection(old.path))).toBe('old')
    expect(old.warnings()).toEqual([])
  },
)
