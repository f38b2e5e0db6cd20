/**
 * Ends this node's membership when a different process keeps its identity (identity-guard.ts).
 *
 * The refusal is saved in `identity-in-use.json`, and later starts fail too. Otherwise a service
 * manager would restart the clone until the original restarts, and the clone would then take the
 * original's place with old data.
 */
import { join } from 'node:path'
import { MeshError } from '../../base/errors.ts'
import { IDENTITY_FILE } from '../../base/files/data-folder.ts'
import { readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import type { Log } from '../../base/log.ts'
import type { Datagrams } from '../transport/datagrams.ts'
import type { Mesh } from '../transport/libp2p/mesh.ts'
import type { Membership } from './core/membership.ts'

export const DISPLACED_FILE = 'identity-in-use.json'

interface DisplacementDeps {
  readonly mesh: Pick<Mesh, 'identityGuard' | 'peerId' | 'setAllowed'>
  readonly datagrams: Pick<Datagrams, 'setAllowed'>
  readonly members: Pick<Membership, 'member' | 'selfState'>
  readonly stopJoining: () => void
  readonly dataDir: string
  readonly log: Log
}

export class Displacement {
  readonly #deps: DisplacementDeps
  readonly #happened = Promise.withResolvers<MeshError>()
  #hasHappened = false

  constructor(deps: DisplacementDeps) {
    this.#deps = deps
    const guard = deps.mesh.identityGuard
    if (guard === null) return
    guard.memberOf = (peerId) => {
      const member = deps.members.member(peerId)
      if (member === undefined) return null
      const { name, datagramEpoch: epoch } = member.signed.record
      return { name, epoch, state: member.state }
    }
    guard.onDisplaced = ({ address }) => this.#handleDisplaced(address)
  }

  /** Resolves with the error for the operator, once this node is displaced and has saved that. */
  get happened(): Promise<MeshError> {
    return this.#happened.promise
  }

  /** @throws MeshError ERR_IDENTITY_IN_USE */
  async check(): Promise<void> {
    if (this.#hasHappened) throw await this.happened
  }

  #handleDisplaced(address: string): void {
    const { mesh, datagrams, members, stopJoining, dataDir, log } = this.#deps
    // The successor of a node that is stopping is no clone.
    if (this.#hasHappened || members.selfState === 'left') return
    this.#hasHappened = true
    stopJoining()
    mesh.setAllowed(() => false)
    datagrams.setAllowed(() => false)
    const saved = writeJsonFile(join(dataDir, DISPLACED_FILE), {
      peerId: mesh.peerId,
      address,
    }).catch((error: unknown) => log.warn({ err: error }, `${DISPLACED_FILE} could not be written`))
    this.#happened.resolve(saved.then(() => identityInUse(dataDir, `runs at ${address}`)))
  }
}

/** @throws MeshError ERR_IDENTITY_IN_USE if an earlier start with this identity was displaced */
export async function checkNotDisplaced(dataDir: string, ownPeerId: string): Promise<void> {
  const saved = await readJsonFile(join(dataDir, DISPLACED_FILE), {
    bytesMax: 4_096,
    read: ({ peerId, address }) => (typeof address === 'string' ? { peerId, address } : null),
    nextStep: remedy(dataDir),
  })
  if (saved?.peerId === ownPeerId)
    throw identityInUse(dataDir, `ran at ${saved.address} when this node last started`)
}

function identityInUse(dataDir: string, where: string): MeshError {
  return new MeshError(
    'ERR_IDENTITY_IN_USE',
    `a different process with this node's identity ${where}, so one of the two data folders is a copy`,
    { nextStep: remedy(dataDir), details: { path: dataDir } },
  )
}

function remedy(dataDir: string): string {
  return `To run this machine as a new node, delete ${join(dataDir, IDENTITY_FILE)} and give it its own --name. To replace the other process with this one and its data, stop that process permanently and delete ${join(dataDir, DISPLACED_FILE)}.`
}
