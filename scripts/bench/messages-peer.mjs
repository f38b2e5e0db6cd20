// The receiving process of bench messages. It prints its addresses, and ends when its stdin closes.
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ServiceBroker } from 'moleculer'
import { secureInbound } from '../../dist/mesh/transport/direct/handshake.js'
import { createNode } from '../../dist/index.js'
import { moleculerOptions, rawFrames } from './hop-parts.mjs'

const { secret, moleculerServerPort, moleculerClientPort } = JSON.parse(process.argv[2])

const dataDir = await mkdtemp(join(tmpdir(), 'reedbase-bench-messages-'))
const node = await createNode({ name: 'receiver', dataDir, listen: '127.0.0.1:0' })
let bytes = 0
node.messages.handle('bench.take', ({ body }) => {
  bytes += body.length
})

const broker = new ServiceBroker(
  moleculerOptions('server', moleculerServerPort, [['client', moleculerClientPort]]),
)
broker.createService({ name: 'bench', actions: { take: ({ params }) => void params.body.length } })
await broker.start()

const tls = createServer({ noDelay: true, allowHalfOpen: true }, async (tcp) => {
  const { socket } = await secureInbound(tcp, () => Buffer.from(secret, 'hex'))
  socket.on('error', () => socket.destroy())
  socket
    .on(
      'data',
      rawFrames((id) => {
        const frame = Buffer.alloc(8)
        frame.writeUInt32BE(4)
        frame.writeUInt32BE(id, 4)
        socket.write(frame)
      }),
    )
    .resume()
})
await new Promise((resolve) => {
  tls.listen(0, '127.0.0.1', resolve)
})

process.stdout.write(
  `${JSON.stringify({ node: node.tcpMultiaddrs[0], tls: tls.address().port })}\n`,
)
process.stdin.resume().on('close', async () => {
  await broker.stop()
  await node.stop('the bench is over')
  await rm(dataDir, { recursive: true })
  process.exit(bytes > 0 ? 0 : 1)
})
