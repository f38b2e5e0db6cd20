/** Checks before a restart that the node can listen on the addresses that it does not use yet. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, isIPv6 } from 'node:net'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { readRuntimeFile } from '../../base/local/runtime-file.ts'
import { type HostPort, writeHostPort } from '../../base/options/values.ts'
import type { NodeOptions } from '../../node/config/options.ts'

const LISTENERS = ['udp', 'http', 'postgres'] as const
type Listener = (typeof LISTENERS)[number]

/** @throws MeshError ERR_CANNOT_RESTART */
export async function checkNewAddresses(running: NodeOptions, next: NodeOptions): Promise<void> {
  const [before, after] = [addressesOf(running), addressesOf(next)]
  const changed = LISTENERS.filter((name) => textOf(before[name]) !== textOf(after[name]))
  if (changed.length === 0) return
  const runtime = await readRuntimeFile(running.dataDir)
  // The node frees these ports when it stops, so for them only the host needs a check.
  const freedPorts = changed.map((name) => Number(runtime[name]?.split(':').at(-1)))
  const closers: Array<() => Promise<unknown>> = []
  for (const name of changed) {
    const address = after[name]
    if (typeof address === 'string') continue
    const { host } = address
    const isShared = name === 'postgres' && next.postgres.sharePort
    const port = isShared || freedPorts.includes(address.port) ? 0 : address.port
    try {
      // Each stays open until the end, so that two listeners cannot get the same port.
      const server = createServer().listen({ host, port })
      await once(server, 'listening')
      closers.push(() => once(server.close(), 'close'))
      if (name !== 'udp') continue
      const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4').bind(port, host)
      closers.push(() => once(socket.close(), 'close'))
      await once(socket, 'listening')
    } catch (error) {
      await Promise.all(closers.map((close) => close()))
      throw new MeshError(
        'ERR_CANNOT_RESTART',
        `it could not listen on ${writeHostPort(address)}: ${errorMessage(error)}`,
        { nextStep: 'Choose an address of this host with a free port.', cause: error },
      )
    }
  }
  await Promise.all(closers.map((close) => close()))
}

function addressesOf(options: NodeOptions): Record<Listener, HostPort | string> {
  const { listen, isListenGiven, http, postgres } = options
  return { udp: isListenGiven ? listen : 'auto', http: http.listen, postgres: postgres.listen }
}

function textOf(address: HostPort | string): string {
  return typeof address === 'string' ? address : writeHostPort(address)
}
