/**
 * Ports for programs that bind them later, or again after a restart. They are below 32768: from
 * there on the system gives ports to outgoing connections and to servers that ask for port 0.
 */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { createServer, type Server } from 'node:net'

const FIRST_PORT = 20_000
const PORTS = 6_000
const ATTEMPTS_MAX = 100

/**
 * Returns a port of loopback that is free for TCP and UDP alike. No other call in any process
 * returns it while this process runs, because this process listens on a second port as a lock.
 */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const port = FIRST_PORT + randomInt(PORTS)
    const lock = await listen(port + PORTS)
    if (lock === null) continue
    lock.unref()
    if ((await isFreeForTcp(port)) && (await isFreeForUdp(port))) return port
  }
  throw new Error(`found no free port from ${FIRST_PORT} to ${FIRST_PORT + PORTS - 1}`)
}

/** Resolves to null when the port is taken. */
function listen(port: number): Promise<Server | null> {
  const server = createServer((socket) => socket.destroy())
  return new Promise((resolve) => {
    server.once('error', () => resolve(null)).listen(port, '127.0.0.1', () => resolve(server))
  })
}

async function isFreeForTcp(port: number): Promise<boolean> {
  const server = await listen(port)
  if (server !== null) await new Promise((resolve) => server.close(resolve))
  return server !== null
}

async function isFreeForUdp(port: number): Promise<boolean> {
  const socket = createSocket('udp4')
  const isFree = await new Promise<boolean>((resolve) => {
    socket.once('error', () => resolve(false)).bind(port, '127.0.0.1', () => resolve(true))
  })
  await new Promise<void>((resolve) => socket.close(resolve))
  return isFree
}
