// The query plane of a built checkout, for bench hop and bench bulk.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { silentLog } from './hop-parts.mjs'

export const THIS_CHECKOUT = fileURLToPath(new URL('../..', import.meta.url))

export const importBuilt = (checkout, path) =>
  import(pathToFileURL(join(checkout, 'dist', path)).href)

async function createMeshOf(checkout, clusterKey) {
  const { createMesh } = await importBuilt(checkout, 'mesh/transport/libp2p/mesh.js')
  const { systemClock } = await importBuilt(checkout, 'base/time/system-clock.js')
  return await createMesh({
    privateKey: await generateKeyPair('Ed25519'),
    host: '127.0.0.1',
    port: 0,
    clusterKeys: [clusterKey],
    log: silentLog,
    clock: systemClock,
  })
}

/** Returns a started mesh that answers queries with `handler`. */
export async function serveQueries(checkout, clusterKey, handler) {
  const { QueryServer } = await importBuilt(checkout, 'query-protocol/server/server.js')
  const { STREAMS_PER_CONNECTION_MAX } = await importBuilt(checkout, 'query-protocol/limits.js')
  const { QUERY_PROTOCOL } = await importBuilt(checkout, 'query-protocol/types.js')
  const mesh = await createMeshOf(checkout, clusterKey)
  const queries = new QueryServer({ handler })
  await mesh.handle(QUERY_PROTOCOL, (stream) => queries.accept(stream), {
    inboundStreamsMax: STREAMS_PER_CONNECTION_MAX,
    isDirect: true,
  })
  await mesh.start()
  return mesh
}

/** Connects as a node of that build does by default, or on libp2p alone without `isDirect`. */
export async function connectQueries(checkout, clusterKey, address, isDirect) {
  const { QueryConnections } = await importBuilt(checkout, 'query-protocol/client/connections.js')
  const mesh = await createMeshOf(checkout, clusterKey)
  await mesh.start()
  const dialled = await mesh.dial(address)
  const roundTripMs = await mesh.ping(dialled)
  const client = new QueryConnections({
    open: mesh.openShared.bind(mesh),
    openDirect: isDirect ? mesh.openAlone.bind(mesh) : undefined,
    roundTripMs: () => roundTripMs,
  })
  const close = async () => {
    await client.close()
    await mesh.stop()
  }
  return { client, dialled, peerId: mesh.peerId, close }
}

/** Starts an answering process. It prints its addresses, and then a line for each `ask`. */
export async function startServer(file, settings, nodeFlags = []) {
  const child = spawn(
    process.execPath,
    [...nodeFlags, fileURLToPath(new URL(file, import.meta.url)), JSON.stringify(settings)],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  )
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const next = async () => JSON.parse((await lines.next()).value)
  return {
    addresses: await next(),
    ask() {
      child.stdin.write('\n')
      return next()
    },
    async stop() {
      child.stdin.end()
      await once(child, 'exit')
    },
  }
}
