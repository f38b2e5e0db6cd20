/** Checks before a restart that the node can listen on the addresses that it does not use yet. */
import { once } from 'node:events'
import { createServer } from 'node:net'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { readRuntimeFile } from '../../base/local/runtime-file.ts'
import { type HostPort, writeHostPort } from '../../base/options/values.ts'
import type { NodeOptions } from '../../node/config/options.ts'

/** @throws MeshError ERR_CANNOT_RESTART */
export async function checkNewAddresses(running: NodeOptions, next: NodeOptions): Promise<void> {
  const used = addressesOf(running).map(writeHostPort)
  const added = addressesOf(next).filter((address) => !used.includes(writeHostPort(address)))
  if (added.length === 0) return
  const { udp, http = '', postgres = '' } = await readRuntimeFile(running.dataDir)
  const ownPorts = [udp, http, postgres].map((address) => Number(address.split(':').at(-1)))
  for (const address of added) {
    // The node frees its own ports when it stops, so for those only the host needs a check.
    const port = ownPorts.includes(address.port) ? 0 : address.port
    const server = createServer().listen({ host: address.host, port })
    try {
      await once(server, 'listening')
    } catch (error) {
      throw new MeshError(
        'ERR_CANNOT_RESTART',
        `it could not listen on ${writeHostPort(address)}: ${errorMessage(error)}`,
        { nextStep: 'Choose an address of this host with a free port.', cause: error },
      )
    }
    await once(server.close(), 'close')
  }
}

function addressesOf({ listen, isListenGiven, http, postgres }: NodeOptions): HostPort[] {
  return [isListenGiven ? listen : 'auto', http.listen, postgres.listen].filter(
    (address) => typeof address !== 'string',
  )
}
