/** Asks the members for their version of the mesh's settings, and answers their requests. */
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import type { SettingState } from './core/settings.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { SETTINGS_REQUESTS, type SettingsAnswer } from './wire/mesh-settings.ts'
import { collectAnswers } from '../../mesh/membership/ask-members.ts'
import { PeerRequests } from '../../mesh/membership/peer-requests.ts'
import type { SettingsFollower } from './follower.ts'
import type { AllowedMember } from '../../mesh/membership/access/peer-access.ts'

export interface MemberReport extends AllowedMember {
  /** Version of the member's settings; null if it did not answer. */
  readonly version: number | null
  /** States of the settings that do not apply at the member as agreed, by key. */
  readonly states: ReadonlyMap<string, SettingState>
  readonly problem: string | null
}

export interface MemberReportsDeps {
  readonly mesh: Pick<Mesh, 'request' | 'onRequest' | 'hasCurrentKey'>
  /** Members other than this node that have not left. */
  readonly members: () => readonly AllowedMember[]
  readonly follower: Pick<SettingsFollower, 'catchUp' | 'version'>
  /** Returns the states of the settings that do not apply at this node as agreed. */
  readonly states: () => ReadonlyMap<string, SettingState>
}

export class MemberReports {
  readonly counters = { answered: 0, malformed: 0 }
  readonly #deps: MemberReportsDeps
  readonly #requests: PeerRequests<number, SettingsAnswer>

  constructor(deps: MemberReportsDeps) {
    this.#deps = deps
    this.#requests = new PeerRequests(deps.mesh, SETTINGS_REQUESTS, this.counters)
  }

  async start(): Promise<void> {
    await this.#requests.serve((from, version) => this.#answer(from, version))
  }

  /** Asks all members that are up, sorted by name. A member behind `version` catches up first. */
  async ask(version: number): Promise<MemberReport[]> {
    const answers = await collectAnswers(
      this.#deps.members(),
      (peerId, signal) => this.#requests.ask(peerId, version, signal),
      errorMessage,
    )
    return answers.map(({ member, answer, problem }) => ({
      ...member,
      ...(answer ?? { version: null, states: new Map() }),
      problem,
    }))
  }

  async #answer(from: string, version: number): Promise<SettingsAnswer> {
    const { mesh, follower, states } = this.#deps
    if (!mesh.hasCurrentKey(from))
      throw new MeshError('ERR_CLUSTER_KEY', `${from} has proved no current cluster key`)
    this.counters.answered++
    await follower.catchUp(version)
    return { version: follower.version, states: states() }
  }
}
