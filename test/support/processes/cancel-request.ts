import { once } from 'node:events'
import { connect } from 'node:net'
import type pg from 'pg'

/** Cancels the client's statement, and waits until the other side closes, as libpq does. */
export async function sendCancel(client: pg.Client, port = client.port): Promise<void> {
  const { processID, secretKey } = client as unknown as { processID: number; secretKey: number }
  const packet = Buffer.from('\0\0\0\x10\x04\xd2\x16.xxxxyyyy', 'latin1')
  packet.writeInt32BE(processID, 8)
  packet.writeInt32BE(secretKey, 12)
  const socket = connect(port, '127.0.0.1').resume()
  socket.write(packet)
  await once(socket, 'close')
}
