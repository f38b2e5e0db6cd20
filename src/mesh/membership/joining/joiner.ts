/** Joins other nodes while this one runs, for `rdb join` and for discovery. */
import { familyOf, hostPort, parseAddress } from '../../transport/libp2p/connections/address.ts'
import type { MeshOptions } from '../../transport/libp2p/network.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import type { FoundNode } from '../../transport/libp2p/local-network.ts'
import { ownAddressTowards } from '../../transport/udp/own-address.ts'
import { MeshError } from '../../../base/errors.ts'
import { isInvitation } from './wire/invitation.ts'
import type { JoinView } from './views.ts'
import { LOCAL_TARGET, readJoinTarget } from './options.ts'
import type { KeyringService } from '../keys/keyring.ts'
import type { Seeds } from './seeds.ts'
import { isLoopback } from '../../transport/host-addresses.ts'
import { inviteFromLocalNode } from './local-node.ts'
import { addressTarget, checkInvitation, type JoinTarget, redeem } from './target.ts'

interface JoinerDeps {
  readonly dataDir: string
  readonly cluster: string
  readonly identity: MeshOptions['privateKey']
  readonly mesh: Pick<Mesh, 'dial'>
  readonly keyring: Pick<KeyringService, 'join'>
  readonly seeds: Pick<Seeds, 'add'>
  readonly sync: (peerId: string) => Promise<boolean>
  /** The address that this node listens on. */
  readonly ownHost: string
  readonly nameOf: (peerId: string) => string
  /** Alive members other than this node. */
  readonly aliveCount: () => number
}

export class Joiner {
  readonly #deps: JoinerDeps

  constructor(deps: JoinerDeps) {
    this.#deps = deps
  }

  /**
   * Joins the mesh of an address or invitation. The node remembers the address until it stops, and
   * the members across restarts.
   * @throws MeshError ERR_OPTION_INVALID, ERR_INVITATION, ERR_CLUSTER_KEY, ERR_PEER_UNREACHABLE,
   * ERR_PEER_VERSION
   */
  async join(to: string): Promise<JoinView> {
    const { mesh, sync, seeds, nameOf, aliveCount } = this.#deps
    const target = await this.#target(to)
    const address = target.addresses[0] ?? to
    const peerId = await mesh.dial(address)
    if (!(await sync(peerId)))
      throw new MeshError(
        'ERR_PEER_UNREACHABLE',
        `the node at ${address} answered the dial but not the sync`,
      )
    seeds.add({ ...target, peerId })
    return { peerId, name: nameOf(peerId), address, members: aliveCount() + 1 }
  }

  /** Tries the addresses one after the other. Rejects with the error of the last. */
  async joinFound({ addresses }: FoundNode): Promise<void> {
    const { mesh, sync } = this.#deps
    let failure: unknown = new Error('it gives no address')
    for (const address of addresses) {
      try {
        if (await sync(await mesh.dial(address))) return
        failure = new Error('it did not answer the sync')
      } catch (error) {
        failure = error
      }
    }
    throw failure
  }

  async #target(to: string): Promise<JoinTarget> {
    const { dataDir, cluster, identity, keyring, aliveCount } = this.#deps
    const text = to === LOCAL_TARGET ? await inviteFromLocalNode(dataDir, { isNeeded: true }) : to
    if (text === null || !isInvitation(text)) {
      const address = readJoinTarget(to)?.replace(/^dns:/, '')
      if (address === undefined)
        throw new MeshError(
          'ERR_OPTION_INVALID',
          `${JSON.stringify(to)} is neither an address of a node nor an invitation`,
          { nextStep: 'Give host:port, such as 10.0.0.1:7400, or what rdb invite printed.' },
        )
      await this.#checkReachable(address)
      return addressTarget(address)
    }
    const invitation = checkInvitation(text, cluster)
    await this.#checkReachable(invitation.addresses[0] ?? '')
    return await redeem(invitation, {
      identity,
      accept: (keys) => keyring.join(keys, { isAlone: aliveCount() === 0 }),
    })
  }

  /** Members of other hosts must reach this node, and an open socket cannot change its address. */
  async #checkReachable(address: string): Promise<void> {
    const { ownHost } = this.#deps
    const endpoint = hostPort(parseAddress(address))
    if (endpoint === null || !isLoopback(ownHost)) return
    const host = await ownAddressTowards(endpoint.host, endpoint.port, familyOf(address))
    if (host === null || isLoopback(host)) return
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `this node listens on ${ownHost}, where the node at ${address} cannot reach it`,
      {
        nextStep: `Run rdb restart --listen ${host}:7400 first, or start the node with --join.`,
        details: { address },
      },
    )
  }
}
