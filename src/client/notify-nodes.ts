/** Sends one message to several nodes over libp2p, on behalf of a node that is not running. */
import { loadIdentity } from '../mesh/identity.ts'
import { loadKeyring } from '../mesh/membership/keys/keyring-file.ts'
import { createMesh } from '../mesh/transport/libp2p/mesh.ts'
import { systemClock } from '../base/time/system-clock.ts'
import { silentLog } from '../base/log.ts'

interface Message {
  readonly protocol: string
  readonly bytes: Uint8Array
  readonly answerBytesMax: number
}

/** Resolves when every node has answered or failed, at the latest after `timeoutMs`. */
export async function notifyNodes(
  addresses: readonly string[],
  { protocol, bytes, answerBytesMax }: Message,
  {
    dataDir,
    cluster,
    timeoutMs,
  }: { readonly dataDir: string; readonly cluster: string; readonly timeoutMs: number },
): Promise<void> {
  const identity = await loadIdentity(dataDir)
  if (identity === null || addresses.length === 0) return
  const { keys: clusterKeys } = await loadKeyring(dataDir)
  const mesh = await createMesh({
    privateKey: identity,
    client: true,
    host: '127.0.0.1',
    port: 0,
    clusterKeys,
    cluster,
    log: silentLog,
    clock: systemClock,
  })
  const signal = AbortSignal.timeout(timeoutMs)
  const notify = async (address: string): Promise<void> => {
    const peerId = await mesh.dial(address, signal)
    await mesh.request(peerId, protocol, bytes, {
      timeoutMs,
      responseBytesMax: answerBytesMax,
      signal,
    })
  }
  try {
    await mesh.start()
    await Promise.allSettled(addresses.map(notify))
  } finally {
    await mesh.stop()
  }
}
