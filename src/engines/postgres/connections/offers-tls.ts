/** Asks a server whether it has TLS, as libpq does before each login with `sslmode=prefer`. */
import type { Socket } from 'node:net'

const SSL_REQUEST = Buffer.from([0, 0, 0, 8, 4, 210, 22, 47])

/**
 * After `true` the server expects the TLS handshake, and after `false` a login in clear.
 * @throws the network's error; the socket is then closed
 */
export function offersTls(socket: Socket, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      socket.destroy()
      reject(error)
    }
    const handleClose = (): void => fail(new Error('Connection terminated unexpectedly'))
    const handleTimeout = (): void => fail(new Error('timeout expired'))
    socket.on('error', fail).on('close', handleClose).setTimeout(timeoutMs, handleTimeout)
    socket.once('data', (chunk: Buffer) => {
      // Bytes after the answer would pass for the server's, without the protection of TLS.
      const answer = chunk.toString('latin1')
      if (answer !== 'S' && answer !== 'N')
        return fail(new Error('There was an error establishing an SSL connection'))
      socket.off('close', handleClose).setTimeout(0, handleTimeout)
      resolve(answer === 'S')
    })
    socket.write(SSL_REQUEST)
  })
}
