// What copies are compared with: one TLS connection and rsync. Run as a process of its own, this
// file is the receiving end of the connection.
import { execFile, fork, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, createWriteStream } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { connect, createServer } from 'node:tls'
import { promisify } from 'node:util'

const ciphers = 'TLS_AES_128_GCM_SHA256'
const host = '127.0.0.1'
const highWaterMark = 2 ** 20

/** Sends a file to a file of another process, with the mesh's cipher. Returns the milliseconds. */
export async function copyOverTls(from: string, to: string): Promise<number> {
  const psk = randomBytes(32)
  const receiver = fork(import.meta.filename, [psk.toString('hex'), to])
  try {
    const [port] = (await once(receiver, 'message')) as [number]
    const startedMs = performance.now()
    const socket = connect({
      host,
      port,
      ciphers,
      pskCallback: () => ({ psk, identity: 'bench' }),
      checkServerIdentity: () => undefined,
    })
    await once(socket, 'secureConnect')
    const sent = pipeline(createReadStream(from, { highWaterMark }), socket.resume())
    await Promise.all([sent, once(receiver, 'message')])
    return performance.now() - startedMs
  } finally {
    receiver.kill()
  }
}

export function hasRsync(): boolean {
  return spawnSync('rsync', ['--version']).status === 0
}

/** Updates an earlier copy by rsync's method for networks, and returns the bytes exchanged. */
export async function patchWithRsync(from: string, to: string): Promise<number> {
  const flags = ['--inplace', '--no-whole-file', '--ignore-times', '--stats', '--no-human-readable']
  const { stdout } = await promisify(execFile)('rsync', [...flags, from, to])
  const totals = [...stdout.matchAll(/^Total bytes (?:sent|received): (\d+)/gm)]
  return totals.reduce((sum, [, total]) => sum + Number(total), 0)
}

if (process.argv[1] === import.meta.filename) {
  const [psk = '', to = ''] = process.argv.slice(2)
  const server = createServer({ ciphers, pskCallback: () => Buffer.from(psk, 'hex') }, (socket) => {
    void pipeline(socket, createWriteStream(to, { highWaterMark })).then(() =>
      process.send?.('done'),
    )
  })
  server.listen(0, host, () => process.send?.((server.address() as AddressInfo).port))
  process.on('disconnect', () => process.exit())
}
