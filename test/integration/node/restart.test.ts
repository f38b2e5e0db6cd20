/**
 * A node restarts itself while a client goes on; rolling-restart.quiet.test.ts has whole meshes.
 */
import { once } from 'node:events'
import { renameSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readRuntimeFile } from '../../../src/base/local/runtime-file.ts'
import { connect } from '../../../src/client/connect.ts'
import { type NodeProcess, TestMesh } from '../../support/processes/nodes.ts'
import { collect } from '../../support/collect.ts'

let mesh: TestMesh
let node: NodeProcess
beforeAll(async () => {
  mesh = await TestMesh.create()
  node = await mesh.start('only', { args: ['--upgrade-command', 'echo wrong && exit 3'] })
  await node.ready()
})
afterAll(async () => {
  await mesh.stop()
})

describe('rdb restart', () => {
  it('leaves the node as it is when the upgrade fails', async () => {
    const { code, stderr } = await node.rdb(['restart', '--upgrade'])
    expect(code).toBe(3)
    expect(stderr).toContain('the upgrade command failed (exit code 3):\nwrong')
  })

  it('keeps process, ports and clients', async () => {
    const before = await node.status()
    const startedMs = Date.now() - before.uptimeMs
    const client = await connect({ dataDir: node.dataDir })
    let isOver = false
    const restart = node.rdb(['restart', '--json']).finally(() => {
      isOver = true
    })
    while (!isOver) {
      const result = await client.query("SELECT 'here' AS place FROM primes WHERE n = 1", {
        database: 'numbers',
      })
      for await (const row of result.rows()) expect(row).toEqual({ place: 'here' })
      // Leave some processor time for the starting node.
      await delay(20)
    }
    await client.close()
    const after = await node.status()
    // Without execve, the first process stays as the supervisor of a new one.
    const { pid } = process.execve === undefined ? after : before
    expect(JSON.parse((await restart).stdout)).toMatchObject({ name: 'only', pid })
    expect(node.hasExited).toBe(false)
    expect(Date.now() - after.uptimeMs).toBeGreaterThan(startedMs + 100)
    expect(after.listen).toEqual(before.listen)
  })

  it('repeats a query whose connection fails at the very end of the restart', async () => {
    const client = await connect({ dataDir: node.dataDir })
    expect(await node.rdb(['restart'])).toMatchObject({ code: 0 })
    // The first connection reaches a socket that hangs up, and the second one the node.
    const { socketPath } = await readRuntimeFile(node.dataDir)
    const [real, mute] = [join(mesh.folder, 'real'), join(mesh.folder, 'mute')]
    const server = createServer((socket) => {
      renameSync(real, socketPath)
      socket.destroy()
      server.close()
    })
    await once(server.listen(mute), 'listening')
    renameSync(socketPath, real)
    renameSync(mute, socketPath)
    const result = await client.query('SELECT 1 AS one', { database: 'numbers' })
    expect(await collect(result.rows())).toEqual([{ one: 1 }])
    await client.close()
  })

  it('returns only when the ports for clients are open', async () => {
    const ports = ['--postgres-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0']
    expect(await node.rdb(['restart', ...ports])).toMatchObject({ code: 0 })
    expect(Object.keys(await readRuntimeFile(node.dataDir))).toEqual(
      expect.arrayContaining(['http', 'postgres']),
    )
  })
})
