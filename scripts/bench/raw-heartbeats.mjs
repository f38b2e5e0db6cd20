// The least that a leader's heartbeats can cost in Node: a process without a protocol that writes a
// few bytes over TLS to four others, which echo them. The first process prints a line once it is
// connected, and all end when its standard input does.
import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:tls'
import { DEFAULT_PACE } from '../../dist/coordination/raft/core/pace.js'

const followers = 4
const heartbeat = Buffer.alloc(44)
const ciphers = 'TLS_AES_128_GCM_SHA256'
const host = '127.0.0.1'

function follow(psk) {
  const server = createServer({ ciphers, pskCallback: () => psk }, (socket) => {
    socket.setNoDelay()
    socket.on('data', (bytes) => socket.write(bytes))
    socket.on('error', () => process.exit())
  })
  server.listen(0, host, () => process.send(server.address().port))
  process.on('disconnect', () => process.exit())
}

async function connectFollower() {
  const psk = randomBytes(32)
  const [port] = await once(fork(import.meta.filename, [psk.toString('hex')]), 'message')
  const socket = connect({
    host,
    port,
    ciphers,
    pskCallback: () => ({ psk, identity: 'leader' }),
    checkServerIdentity: () => undefined,
  })
  await once(socket, 'secureConnect')
  return socket.setNoDelay().resume()
}

async function lead() {
  const sockets = await Promise.all(Array.from({ length: followers }, connectFollower))
  setInterval(() => {
    for (const socket of sockets) socket.write(heartbeat)
  }, DEFAULT_PACE.heartbeatMs)
  console.log('connected')
  process.stdin.resume().on('end', () => process.exit())
}

if (process.argv[2] === undefined) await lead()
else follow(Buffer.from(process.argv[2], 'hex'))
