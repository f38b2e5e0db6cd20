/** Gets an invitation from another node that this user runs on this host. */
import { runningNodes } from '../../../base/local/running-nodes.ts'
import { controlClient } from '../../../base/control/control-client.ts'
import { MeshError } from '../../../base/errors.ts'
import type { joiningMethods } from './control.ts'

/** Lifetime of the invitation, which is short because it is used at once. */
const validMs = 60_000

/**
 * Asks the nodes one after the other. Returns null when there is none and none is needed.
 * @throws MeshError ERR_NO_NODE, or the error of the last node that did not answer
 */
export async function inviteFromLocalNode(
  ownDataDir: string,
  { isNeeded }: { readonly isNeeded: boolean },
): Promise<string | null> {
  const others = (await runningNodes()).filter(({ dataDir }) => dataDir !== ownDataDir)
  let failure: unknown = new MeshError(
    'ERR_NO_NODE',
    'no other node of yours runs on this host, so there is none to join',
    { nextStep: 'Start the first node without --join, or join one elsewhere with its rdb invite.' },
  )
  for (const { dataDir } of others) {
    try {
      const node = controlClient<typeof joiningMethods>({ dataDir })
      return (await node.call('invite', { forMs: validMs })).invitation
    } catch (error) {
      failure = error
    }
  }
  if (isNeeded) throw failure
  return null
}
