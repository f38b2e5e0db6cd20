/** Connects to any node over libp2p without becoming a member. */
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { loadKeyring } from '../mesh/membership/keys/keyring-file.ts'
import { createMesh } from '../mesh/transport/libp2p/mesh.ts'
import { systemClock } from '../base/time/system-clock.ts'
import { MeshError } from '../base/errors.ts'
import type { ByteStream } from '../base/streams/streams.ts'
import { defaultDataDir } from '../base/local/choose-node.ts'
import type { ConnectOptions } from './types.ts'
import { silentLog } from '../base/log.ts'

export interface RemoteNode {
  /** PeerId of the node, or path of its socket. */
  readonly target: string
  readonly open: (target: string, protocol: string, signal: AbortSignal) => Promise<ByteStream>
  /** Rejects when the node does not answer for some seconds. */
  readonly ping: () => Promise<unknown>
  readonly close: () => Promise<void>
}

/**
 * @param identity null for one made for this connection
 * @throws MeshError ERR_NO_NODE, ERR_CLUSTER_KEY, ERR_KEYRING_DAMAGED, ERR_OPTION_INVALID
 */
export async function openRemote(
  node: string,
  options: Pick<ConnectOptions, 'dataDir' | 'keyringDir' | 'cluster' | 'signal'>,
  identity: PrivateKey | null = null,
): Promise<RemoteNode> {
  const { keys } = await loadKeyring(options.keyringDir ?? options.dataDir ?? defaultDataDir)
  const mesh = await createMesh({
    privateKey: identity ?? (await generateKeyPair('Ed25519')),
    client: true,
    host: '127.0.0.1',
    port: 0,
    clusterKeys: keys,
    ...(options.cluster === undefined ? {} : { cluster: options.cluster }),
    log: silentLog,
    clock: systemClock,
  })
  try {
    await mesh.start()
    const target = await mesh.dial(node, options.signal)
    return {
      target,
      open: (peerId, protocol, signal) => mesh.openDirect(peerId, protocol, signal),
      ping: () => mesh.ping(target),
      close: () => mesh.stop(),
    }
  } catch (error) {
    await mesh.stop()
    if (error instanceof MeshError && error.code === 'ERR_PEER_UNREACHABLE') {
      throw new MeshError('ERR_NO_NODE', `no node answers at ${node}: ${error.message}`, {
        details: { node },
        cause: error,
      })
    }
    throw error
  }
}
