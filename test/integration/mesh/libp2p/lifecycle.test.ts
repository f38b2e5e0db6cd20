import { execFile } from 'node:child_process'
import { createConnection } from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterEach, describe, expect, it } from 'vitest'
import { hasAddress } from '../../../support/system.ts'
import { createRig } from './rig.ts'

const rig = createRig()

afterEach(() => rig.stop())

describe.runIf(await hasAddress('127.0.0.2'))('moveTo', () => {
  it('replaces the listener, and keeps it if the new address is taken', async () => {
    const [mesh, peer] = await Promise.all([rig.mesh(), rig.mesh()])
    const at = (host: string): string => `/ip4/${host}/tcp/${mesh.port}/p2p/${mesh.peerId}`
    const squatter = await rig.mesh({ host: '127.0.0.2', port: mesh.port })
    await expect(mesh.moveTo('127.0.0.2')).rejects.toThrow(/EADDRINUSE/)
    expect(mesh.multiaddrs()).toEqual([at('127.0.0.1')])
    await squatter.stop()

    await mesh.moveTo('127.0.0.2')
    await mesh.moveTo('127.0.0.2')
    expect(mesh.multiaddrs()).toEqual([at('127.0.0.2')])
    await expect(peer.dial(at('127.0.0.1'))).rejects.toThrow(/nothing listens there/)
    expect(await peer.dial(at('127.0.0.2'))).toBe(mesh.peerId)

    await mesh.moveTo('127.0.0.1')
    expect(mesh.multiaddrs()).toEqual([at('127.0.0.1')])
  })
})

describe('stop', () => {
  it('leaves nothing that keeps a process alive', async () => {
    const script = fileURLToPath(new URL('./lifecycle-process.ts', import.meta.url))
    const { stdout } = await promisify(execFile)(
      process.execPath,
      ['--disable-warning=ExperimentalWarning', script],
      { timeout: 30_000 },
    )
    expect(stdout).toBe('stopped\n')
  })

  it('frees the port', async () => {
    const mesh = await rig.mesh()
    const { port } = mesh
    await mesh.stop()
    const code = await new Promise<string | undefined>((resolve) => {
      createConnection(port, '127.0.0.1')
        .on('error', (error: NodeJS.ErrnoException) => {
          resolve(error.code)
        })
        .on('connect', () => {
          resolve('connected')
        })
    })
    expect(code).toBe('ECONNREFUSED')
  })

  it('can be called twice, and makes later calls fail', async () => {
    const mesh = await rig.mesh()
    await mesh.stop()
    await mesh.stop()
    await expect(mesh.start()).rejects.toMatchObject({ code: 'ERR_NODE_STOPPED' })
    await expect(mesh.dial('127.0.0.1:1')).rejects.toMatchObject({ code: 'ERR_NODE_STOPPED' })
    await expect(mesh.open(mesh.peerId, '/test/1')).rejects.toMatchObject({
      code: 'ERR_NODE_STOPPED',
    })
  })

  it('ends in time when a peer does not read', async () => {
    const [left, right] = await Promise.all([rig.mesh(), rig.mesh()])
    await right.handle(
      '/test/1',
      (stream) => {
        stream.onBytes(() => undefined)
        stream.pause()
      },
      { inboundStreamsMax: 1 },
    )
    await left.dial(right.multiaddrs()[0] ?? '')
    const stream = await left.open(right.peerId, '/test/1')
    const closed = new Promise<Error | null>((resolve) => {
      stream.onClose(resolve)
    })
    stream.onBytes(() => undefined)
    for (let more = true; more;) more = stream.send(new Uint8Array(65_536))
    await left.stop()
    expect(await closed).toBeInstanceOf(Error)
  })
})
