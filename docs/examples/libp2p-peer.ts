/**
 * A stock js-libp2p peer that pings a node, runs a query and hears the node's load. It shares no
 * code with ReedBase Mesh, only the .proto files.
 *
 *     npx node docs/examples/libp2p-peer.ts /ip4/127.0.0.1/tcp/7400 DATABASE SQL [KEYRING]
 *
 * If the mesh has a cluster key, name the file `keyring` of a node's data folder. If it has a
 * `--cluster` label, set REEDBASE_CLUSTER.
 */
import { createHash } from 'node:crypto'
import { on } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gossipsub, type SignedMessage } from '@chainsafe/libp2p-gossipsub'
import { noise } from '@chainsafe/libp2p-noise'
import { identify } from '@libp2p/identify'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { byteStream } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import protobuf from 'protobufjs'

const [seed, database, sql, keyring] = process.argv.slice(2)
if (sql === undefined) throw new Error('Give a multiaddr, a database and a query.')

const schema = protobuf.loadSync([
  join(import.meta.dirname, '../../src/query-protocol/wire/query.proto'),
  join(import.meta.dirname, '../../src/mesh/membership/wire/membership.proto'),
])
const Frame = schema.lookupType('Frame')
const LoadSnapshot = schema.lookupType('LoadSnapshot')

const peer = await createLibp2p({
  transports: [tcp()],
  connectionEncrypters: [clusterNoise(process.env['REEDBASE_CLUSTER'])],
  streamMuxers: [yamux()],
  services: { identify: identify(), ping: ping(), gossip: gossipsub() },
})
const signal = AbortSignal.timeout(300_000)

// Dial and ping.
const { remotePeer: node } = await peer.dial(multiaddr(seed))
console.log(`ping: ${await peer.services.ping.ping(node)} ms`)

// Run the query in the format `columns`. With this credit, a small result takes one frame.
const stream = byteStream(await peer.dialProtocol(node, '/reedbase/query/1.0'))
await send({ hello: { wireVersion: 1 } })
await receive()
await send({ request: { id: 1, database, sql, priority: 2, formats: 0b10, credit: 65_536 } })
const { format, header, parts, end } = await receive()
if (format !== 1 || end === null) throw new Error('The result is too large for this example.')
for (const { data } of parts) printColumns(header, data)

// Hear the load. A node reports it every 30 s by default, and may pass on reports of others.
peer.services.gossip.subscribe('/reedbase/load/1')
for await (const [event] of on(peer.services.gossip, 'message', { signal })) {
  const { from, data } = (event as CustomEvent<SignedMessage>).detail
  if (!from.equals(node)) continue
  const { cpuPercent = 0, memoryPercent = 0 } = LoadSnapshot.decode(data).toJSON()
  console.log(`load: CPU ${Math.round(cpuPercent)}%, memory ${Math.round(memoryPercent)}%`)
  break
}
await peer.stop()

/** Returns stock Noise. A cluster key and label go into its prologue and its protocol name. */
function clusterNoise(label = 'reedbase'): ReturnType<typeof noise> {
  if (keyring === undefined && label === 'reedbase') return noise()
  // The key in use starts the first line that is not a comment.
  const key = keyring && /^[\w-]+/m.exec(readFileSync(keyring, 'utf8'))?.[0]
  const digest = (domain: string): Buffer =>
    createHash('sha256')
      .update(`${domain}\0reedbase wire 1\0${label}\0`)
      .update(key ?? '', 'base64url')
      .digest()
  const create = noise({ prologueBytes: digest('reedbase noise prologue v2') })
  const protocol = `/noise/reedbase-${digest('reedbase noise name v1').toString('hex', 0, 4)}`
  return (components) => Object.assign(create(components), { protocol })
}

/** Sends a frame behind its 32-bit length. */
async function send(frame: object): Promise<void> {
  const bytes = Frame.encode(frame).finish()
  const length = Buffer.alloc(4)
  length.writeUInt32BE(bytes.length)
  await stream.write(Buffer.concat([length, bytes]), { signal })
}

interface Answer {
  failure: { code: string; message: string } | null
  response: { format: number; header: Uint8Array; parts: Array<{ data: Uint8Array }>; end: unknown }
}

/** Reads a frame, and throws if it is a failure. */
async function receive(): Promise<Answer['response']> {
  const length = await stream.read({ bytes: 4, signal })
  const bytes = await stream.read({ bytes: length.getUint32(0), signal })
  const { failure, response } = Frame.decode(bytes.subarray()) as unknown as Answer
  if (failure !== null) throw new Error(`${failure.code}: ${failure.message}`)
  return response
}

/** Prints numbers and texts in the format `columns`. docs/PROTOCOL.md has the other layouts. */
function printColumns(header: Uint8Array, data: Uint8Array): void {
  // The first byte of the header is the version of the format.
  const fields = protobuf.Reader.create(header).skip(1)
  const batch = protobuf.Reader.create(data)
  const rows = Array.from({ length: batch.uint32() })
  const take = (bytes: number): Buffer => Buffer.from(data.slice(batch.pos, batch.skip(bytes).pos))
  const layouts: Record<number, () => unknown[]> = {
    4: () => rows.map(() => take(4).readInt32LE()),
    5: () => rows.map(() => take(8).readBigInt64LE()),
    11: () => rows.map(() => take(8).readDoubleLE()),
    12: () => rows.map(() => batch.uint32()).map((bytes) => take(bytes).toString()),
  }
  for (let left = fields.uint32(); left > 0; left--) {
    const [name, sqlType, read] = [fields.string(), fields.string(), layouts[fields.uint32()]]
    if (read === undefined) throw new Error(`Cast ${name} from ${sqlType} to VARCHAR.`)
    const validity = batch.bool() ? take(Math.ceil(rows.length / 8)) : null
    const isNull = (row: number): boolean =>
      ((validity?.[row >> 3] ?? 255) & (1 << (row % 8))) === 0
    const values = read().map((value, row) => (isNull(row) ? 'NULL' : String(value)))
    console.log(`${name}: ${values.join(', ')}`)
  }
}
