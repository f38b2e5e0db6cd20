/** Asks the members for their version of the mesh's settings, and answers their requests. */
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import type { SettingState } from './core/settings.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { isUnknownProtocol } from '../../base/streams/streams.ts'
import {
  decodeSettingsAnswer,
  decodeSettingsQuestion,
  encodeSettingsAnswer,
  encodeSettingsQuestion,
  MESH_SETTINGS_BYTES_MAX,
  MESH_SETTINGS_PROTOCOL,
  type SettingsAnswer,
} from './wire/mesh-settings.ts'
import { REQUEST_TIMEOUT_MS, collectAnswers } from '../../mesh/membership/ask-members.ts'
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

  constructor(deps: MemberReportsDeps) {
    this.#deps = deps
  }

  async start(): Promise<void> {
    await this.#deps.mesh.onRequest(
      MESH_SETTINGS_PROTOCOL,
      MESH_SETTINGS_BYTES_MAX,
      (from, bytes) => this.#answer(from, bytes),
    )
  }

  /** Asks all members that are up, sorted by name. A member behind `version` catches up first. */
  async ask(version: number): Promise<MemberReport[]> {
    const answers = await collectAnswers(
      this.#deps.members(),
      (peerId, signal) => this.#request(peerId, version, signal),
      (error) =>
        isUnknownProtocol(error)
          ? 'runs an older version, which has no settings of the mesh'
          : errorMessage(error),
    )
    return answers.map(({ member, answer, problem }) => ({
      ...member,
      ...(answer ?? { version: null, states: new Map() }),
      problem,
    }))
  }

  async #request(peerId: string, version: number, signal: AbortSignal): Promise<SettingsAnswer> {
    const bytes = await this.#deps.mesh.request(
      peerId,
      MESH_SETTINGS_PROTOCOL,
      encodeSettingsQuestion(version),
      { timeoutMs: REQUEST_TIMEOUT_MS, responseBytesMax: MESH_SETTINGS_BYTES_MAX, signal },
    )
    const answer = decodeSettingsAnswer(bytes)
    if (answer.ok) return answer.value
    this.counters.malformed++
    throw new MeshError('ERR_PROTOCOL', `its answer about settings is ${answer.reason}`)
  }

  async #answer(from: string, bytes: Uint8Array): Promise<Uint8Array> {
    const { mesh, follower, states } = this.#deps
    const question = decodeSettingsQuestion(bytes)
    if (!question.ok) {
      this.counters.malformed++
      throw new MeshError('ERR_PROTOCOL', `a question about settings is ${question.reason}`)
    }
    if (!mesh.hasCurrentKey(from))
      throw new MeshError('ERR_CLUSTER_KEY', `${from} has proved no current cluster key`)
    this.counters.answered++
    await follower.catchUp(question.value)
    return encodeSettingsAnswer({ version: follower.version, states: states() })
  }
}
