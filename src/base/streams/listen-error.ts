import { MeshError } from '../errors.ts'

/**
 * Explains why this process cannot listen on an address. Null for an error that has nothing to do
 * with the address. Reads the system's code from the message, because libp2p keeps it only there.
 */
export function listenError(
  protocol: 'TCP' | 'UDP',
  address: string,
  cause: Error,
): MeshError | null {
  const [code] = /EADDRINUSE|EADDRNOTAVAIL|EACCES|EPERM/.exec(cause.message) ?? []
  const init = { cause, details: { address } }
  switch (code) {
    case 'EADDRINUSE':
      return new MeshError('ERR_PORT_BUSY', `The ${protocol} port of ${address} is taken.`, init)
    case 'EADDRNOTAVAIL':
      return new MeshError(
        'ERR_ADDRESS_UNAVAILABLE',
        `${address} is not an address of this host.`,
        init,
      )
    case undefined:
      return null
    default:
      return new MeshError('ERR_ADDRESS_UNAVAILABLE', `This user may not listen on ${address}.`, {
        ...init,
        nextStep: 'Choose a port above 1023 with --listen.',
      })
  }
}
