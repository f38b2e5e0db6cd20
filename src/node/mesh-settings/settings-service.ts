/** Shows and changes the settings of the whole mesh for operators. */
import {
  authorOf,
  changesOf,
  EARLIER_CHANGES_MAX,
  isSameChange,
  oldestRemoval,
  type SettingRecord,
  type SettingRecords,
} from './core/records.ts'
import type { SettingState } from './core/settings.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Coordination } from '../../coordination/coordination.ts'
import type { Log } from '../../base/log.ts'
import {
  isAccount,
  SETTING_PREFIX,
  SETTING_VALUE_MAX,
  type SettingSigner,
} from './wire/mesh-settings.ts'
import type {
  MeshSettingsView,
  SettingChangeView,
  SettingExceptionView,
  SettingsChange,
} from './views.ts'
import { readDatabaseSetting } from './database-settings.ts'
import {
  checkSettingKey,
  checkSettingValue,
  DATABASE_PREFIX,
  shownSetting,
} from './apply-settings.ts'
import type { SettingsFollower } from './follower.ts'
import type { MemberReport, MemberReports } from './member-reports.ts'

const CHANGE_TIMEOUT_MS = 5_000

export interface SettingsServiceDeps {
  readonly agreement: Pick<Coordination, 'change'>
  readonly follower: Pick<
    SettingsFollower,
    'refresh' | 'forget' | 'agreed' | 'known' | 'accepted' | 'refused' | 'version'
  >
  readonly signer: SettingSigner
  readonly reports: Pick<MemberReports, 'ask'>
  /** Returns the states of the settings that do not apply at this node as agreed. */
  readonly states: () => ReadonlyMap<string, SettingState>
  readonly nodeName: () => string
  /** Returns the PeerIds of the members that agree through another group or etcd. */
  readonly rivals: () => ReadonlySet<string>
  /** @throws MeshError ERR_DATABASE_UNKNOWN if no member serves it, ERR_FOLLOW */
  readonly checkDatabase: (name: string, isFollowed: boolean) => void
  readonly clock: Clock
  readonly log: Log
}

export class SettingsService {
  readonly #deps: SettingsServiceDeps
  #listing: Promise<MeshSettingsView> | null = null

  constructor(deps: SettingsServiceDeps) {
    this.#deps = deps
  }

  /** Returns the settings that this node knows. */
  view(): MeshSettingsView {
    return this.#view(this.#known(), [])
  }

  /** Returns the settings; with `mesh`, also the state at every member. Never rejects. */
  async list({ mesh }: { readonly mesh: boolean }): Promise<MeshSettingsView> {
    const { follower, reports } = this.#deps
    const members = mesh ? await reports.ask(follower.version) : []
    return this.#view(this.#known(), members)
  }

  /**
   * Returns the settings with the state at every member, for pages that poll. Concurrent callers
   * share one round of requests to the members. Never rejects.
   */
  async listShared(): Promise<MeshSettingsView> {
    this.#listing ??= this.list({ mesh: true }).finally(() => {
      this.#listing = null
    })
    return await this.#listing
  }

  /** Returns the changes of one setting, or of all with null, latest first. */
  history(key: string | null): SettingChangeView[] {
    const records = [...this.#known().values()].filter(
      (record) => key === null || record.key === key,
    )
    if (key !== null && records.length === 0) checkSettingKey(key)
    return records
      .flatMap((record) =>
        changesOf(record).map(({ version, value, by, node, atWallMs }) => ({
          key: record.key,
          value: value === null ? null : shownSetting(record.key, value),
          version,
          changedWallMs: atWallMs,
          changedBy: by,
          changedAt: node,
        })),
      )
      .sort((one, other) => other.version - one.version)
  }

  /**
   * Agrees on a change, applies it here and notifies the other members.
   * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID, ERR_DATABASE_UNKNOWN,
   * ERR_VALUE_CHANGED, ERR_NO_COORDINATION
   */
  async change(change: SettingsChange): Promise<MeshSettingsView> {
    const { follower, reports } = this.#deps
    const { key } = change
    this.#check(change)
    if (follower.agreed === null) await follower.refresh()
    const record = await this.#agree(change)
    await follower.refresh()
    await this.#forgetOldRemoval()
    const members = await reports.ask(record.version)
    return this.#view(new Map([[key, this.#known().get(key) ?? record]]), members)
  }

  /**
   * Drops cached settings that the mesh does not have: those of an earlier mesh, or newer ones than
   * a restored etcd has.
   * @throws MeshError ERR_NO_COORDINATION
   */
  async forget(): Promise<MeshSettingsView> {
    try {
      await this.#deps.follower.forget()
    } catch (error) {
      if (!(error instanceof MeshError && error.code === 'ERR_NO_COORDINATION')) throw error
      throw new MeshError(error.code, `this node keeps its settings, because ${error.message}`, {
        nextStep: `${error.nextStep} If this node has moved to another mesh, stop it, delete the folder coordination in its data folder, and start it again.`,
        cause: error,
      })
    }
    return this.view()
  }

  #check({ key, value, by }: SettingsChange): void {
    checkSettingKey(key)
    if (!isAccount(by))
      throw new MeshError('ERR_OPTION_INVALID', 'the name of the account is too long')
    if (value === null) return
    if (value.length > SETTING_VALUE_MAX)
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${key} has ${value.length} characters; a setting of the mesh has at most ${SETTING_VALUE_MAX}`,
      )
    if (key.startsWith(DATABASE_PREFIX)) {
      const { name, entry } = readDatabaseSetting({ key, value })
      // With a path, the setting itself makes the nodes serve the database.
      if (entry?.path === undefined) this.#deps.checkDatabase(name, entry !== null)
    } else checkSettingValue({ key, value })
    const { peerId } = this.#deps.signer
    if (key === 'peers.settings' && value !== 'all' && !value.split(',').includes(peerId))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `peers.settings would keep every node from taking further settings from ${this.#deps.nodeName()}`,
        { nextStep: `Add the PeerId of this node to the value: ${peerId}` },
      )
  }

  async #agree({ key, value, ifVersion, by }: SettingsChange): Promise<SettingRecord> {
    const { agreement, signer, nodeName, clock, follower } = this.#deps
    const current = follower.agreed?.get(key)
    const isOnlyCached = follower.refused.get(key)?.refusal === 'missing'
    if (value === null && !isOnlyCached && (current === undefined || isRemoved(current)))
      throw new MeshError('ERR_OPTION_INVALID', `${key} is not set for the whole mesh`, {
        nextStep: 'List the settings: rdb settings:list',
      })
    const payload = {
      value,
      by,
      node: nodeName(),
      // Nodes order changes by this time, so it must rise even if clocks differ.
      atWallMs: Math.max(
        Math.trunc(clock.wallMs()),
        ...[current, follower.accepted.get(key)].map((record) => (record?.atWallMs ?? -1) + 1),
      ),
      earlier: current === undefined ? [] : changesOf(current).slice(0, EARLIER_CHANGES_MAX),
    }
    const signed = signer.sign(key, payload)
    // A removed setting still has a version, which operators do not see.
    const seen = ifVersion === 0 && current !== undefined && isRemoved(current) ? null : ifVersion
    const agreedKey = `${SETTING_PREFIX}${key}`
    const ours = (version: number): SettingRecord => ({
      key,
      version,
      peerId: signer.peerId,
      ...payload,
    })
    try {
      const version = await agreement.change(
        { key: agreedKey, value: signed, ifVersion: seen ?? current?.version ?? 0 },
        AbortSignal.timeout(CHANGE_TIMEOUT_MS),
      )
      return ours(version)
    } catch (error) {
      if (!(error instanceof MeshError && error.code === 'ERR_VALUE_CHANGED')) throw error
      await follower.refresh()
      const found = follower.agreed?.get(key)
      // The first attempt succeeded, but its answer was lost.
      if (found !== undefined && isSameChange(found, ours(found.version))) return found
      throw conflict(key, found, error)
    }
  }

  /**
   * Forgets an old removal, to limit the number of agreed values. A failure is ignored, because the
   * next removal tries again.
   */
  async #forgetOldRemoval(): Promise<void> {
    const { agreement, follower, log } = this.#deps
    const oldest = oldestRemoval(follower.agreed ?? new Map())
    if (oldest === null) return
    const { key, version: ifVersion } = oldest
    try {
      await agreement.change(
        { key: `${SETTING_PREFIX}${key}`, value: null, ifVersion },
        AbortSignal.timeout(CHANGE_TIMEOUT_MS),
      )
    } catch (error) {
      log.debug({ err: error, key }, 'forgetting a removed setting failed')
    }
  }

  #known(): SettingRecords {
    return this.#deps.follower.known
  }

  #view(records: SettingRecords, members: readonly MemberReport[]): MeshSettingsView {
    const { follower, states, nodeName, signer } = this.#deps
    const rivals = this.#deps.rivals()
    const own: MemberReport = {
      peerId: signer.peerId,
      name: nodeName(),
      isUp: true,
      version: follower.version,
      states: states(),
      problem: null,
    }
    return {
      node: own.name,
      version: follower.version,
      isConfirmed: follower.agreed !== null,
      settings: [...records.values()]
        .sort((one, other) => (one.key < other.key ? -1 : 1))
        .flatMap(({ key, value, version, atWallMs, by, node }) =>
          value === null
            ? []
            : {
                key,
                value: shownSetting(key, value),
                version,
                changedWallMs: atWallMs,
                changedBy: by,
                changedAt: node,
                exceptions: [own, ...members].flatMap((report) =>
                  rivals.has(report.peerId)
                    ? rivalException(report)
                    : exceptionAt(report, key, version),
                ),
              },
        ),
      members: members.map(({ states: _, ...member }) => member),
    }
  }
}

function exceptionAt(
  { peerId, name: node, version: known, states }: MemberReport,
  key: string,
  version: number,
): SettingExceptionView[] {
  if (known === null) return []
  const at = { peerId, node }
  if (known < version)
    return [{ ...at, kind: 'behind', reason: 'has not heard of the change yet', nextStep: null }]
  const state = states.get(key)
  if (state === undefined || state.kind === 'applied') return []
  if (state.kind === 'pending')
    return [{ ...at, kind: 'behind', reason: 'is still working on it', nextStep: null }]
  if (state.kind === 'overridden')
    return [{ ...at, kind: state.kind, reason: `${state.by} wins`, nextStep: null }]
  return state.kind === 'restart'
    ? [
        {
          ...at,
          kind: state.kind,
          reason: 'applies the rest at its next start',
          nextStep: 'Restart the node when it suits you: rdb restart',
        },
      ]
    : [{ ...at, ...state }]
}

/** Reports a member of another group, whose versions cannot be compared with this group's. */
function rivalException({ peerId, name: node, version }: MemberReport): SettingExceptionView[] {
  if (version === null) return []
  const reason = 'takes its settings from another coordination group, or from etcd'
  const nextStep = 'Keep one group, as the guide to coordination says under "When voters fail".'
  return [{ peerId, node, kind: 'failed', reason, nextStep }]
}

function isRemoved({ value, peerId }: SettingRecord): boolean {
  return value === null && peerId !== ''
}

function conflict(key: string, found: SettingRecord | undefined, cause: MeshError): MeshError {
  const version = found?.version ?? 0
  const now =
    found === undefined
      ? 'it is not set'
      : found.value === null
        ? `${authorOf(found)} has removed it`
        : `${authorOf(found)} has set it to ${shownSetting(key, found.value)} (version ${version})`
  return new MeshError('ERR_VALUE_CHANGED', `${key} has changed in the meantime: ${now}`, {
    nextStep: 'Run the command again if you still want your value.',
    details: { key, version },
    cause,
  })
}
