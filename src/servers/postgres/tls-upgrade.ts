/** Encrypts connections of clients that ask for it, or begin with TLS at once. */
import { createHash, X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import type { TlsFiles } from '../listening/tls-files.ts'
import type { SecuredSocket } from './client-connection.ts'
import { guardServer } from '../../base/streams/guarded-events.ts'

const HANDSHAKE_MS = 5_000
const ALPN = 'postgresql'

export class TlsUpgrade {
  readonly #server: Server
  readonly #certificateHash: Buffer | null
  /** Handshakes in progress, keyed by the client's address, which the two sockets share. */
  readonly #waiting = new Map<string, (secured: TLSSocket) => void>()

  constructor(files: TlsFiles) {
    this.#certificateHash = bindingHash(files.cert)
    this.#server = createServer({
      ...files,
      minVersion: 'TLSv1.2',
      ALPNProtocols: [ALPN],
      handshakeTimeout: HANDSHAKE_MS,
    })
    guardServer(this.#server)
    this.#server.on('secureConnection', (secured) => this.#waiting.get(keyOf(secured))?.(secured))
    // Closing the socket makes `secure` fail.
    this.#server.on('tlsClientError', (_error, secured) => secured.destroy())
  }

  /** Runs the handshake. Direct TLS must use ALPN, so that no other protocol can be meant. */
  async secure(socket: Socket, isDirect: boolean): Promise<SecuredSocket> {
    const key = keyOf(socket)
    const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>()
    const handleClose = (): void => reject(new Error('the TLS handshake failed'))
    this.#waiting.set(key, resolve)
    socket.once('close', handleClose)
    try {
      this.#server.emit('connection', socket)
      const secured = await promise
      if (isDirect && secured.alpnProtocol !== ALPN)
        throw new Error(`TLS without a request needs the ALPN protocol "${ALPN}"`)
      return { socket: secured, certificateHash: this.#certificateHash }
    } finally {
      this.#waiting.delete(key)
      socket.off('close', handleClose)
    }
  }
}

function keyOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}

/**
 * Hashes the certificate with the function of its signature, or SHA-256 for older ones (RFC 5929).
 * Returns null for signatures without a hash function of their own, which allow no binding.
 */
function bindingHash(pem: Buffer): Buffer | null {
  const { raw } = new X509Certificate(pem)
  const name = HASH_OF_SIGNATURE.get(signatureOid(raw))
  return name === undefined ? null : createHash(name).update(raw).digest()
}

/** Object identifiers of signatures with RSA and ECDSA, in the encoding of the certificate. */
const HASH_OF_SIGNATURE = new Map([
  ['2a864886f70d010104', 'sha256'],
  ['2a864886f70d010105', 'sha256'],
  ['2a864886f70d01010b', 'sha256'],
  ['2a864886f70d01010c', 'sha384'],
  ['2a864886f70d01010d', 'sha512'],
  ['2a8648ce3d0401', 'sha256'],
  ['2a8648ce3d040302', 'sha256'],
  ['2a8648ce3d040303', 'sha384'],
  ['2a8648ce3d040304', 'sha512'],
])

/** Certificate ::= SEQUENCE { content SEQUENCE, algorithm SEQUENCE { OBJECT IDENTIFIER, … }, … } */
function signatureOid(der: Buffer): string {
  const content = element(der, element(der, 0).start)
  const algorithm = element(der, content.end)
  const oid = element(der, algorithm.start)
  return der.toString('hex', oid.start, oid.end)
}

/** Finds the content of the DER element that begins at `at`. */
function element(der: Buffer, at: number): { readonly start: number; readonly end: number } {
  const first = der.readUInt8(at + 1)
  if (first < 0x80) return { start: at + 2, end: at + 2 + first }
  const lengthBytes = first & 0x7f
  const start = at + 2 + lengthBytes
  return { start, end: start + der.readUIntBE(at + 2, lengthBytes) }
}
