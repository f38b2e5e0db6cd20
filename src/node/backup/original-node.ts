/** Looks for the node of which a backup was taken: it must not run beside its restored copy. */
import { anySignal } from '../../base/any-signal.ts'
import { MeshError } from '../../base/errors.ts'
import { runningNodes } from '../../base/local/running-nodes.ts'
import { openRemote } from '../../client/remote-node.ts'
import type { RestoreView } from './restore.ts'

const dialTimeoutMs = 2_000
const addressesMax = 8

/**
 * Returns the data folder or the address at which a node has the restored identity. Null does not
 * prove that it has stopped: it may be cut off, or have another address.
 */
export async function findOriginal(
  { peerId, tcpMultiaddrs, cluster, dataDir }: RestoreView,
  signal: AbortSignal,
): Promise<string | null> {
  const local = (await runningNodes()).find(({ runtime }) => runtime.peerId === peerId)
  if (local !== undefined) return local.dataDir
  const timeout = AbortSignal.timeout(dialTimeoutMs)
  const options = {
    keyringDir: dataDir,
    signal: anySignal([signal, timeout]),
    ...(cluster === null ? {} : { cluster }),
  }
  const answers = tcpMultiaddrs.slice(0, addressesMax).map(async (address) => {
    try {
      const remote = await openRemote(address, options)
      await remote.close()
      return remote.target === peerId ? address : null
    } catch (error) {
      if (error instanceof MeshError || timeout.aborted) return null
      throw error
    }
  })
  return (await Promise.all(answers)).find((address) => address !== null) ?? null
}
