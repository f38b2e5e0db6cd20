/**
 * Opens the settings that the whole mesh has agreed on: databases, thresholds, strategies,
 * permissions and alert rules. They are applied in the same way as a reload.
 */
import type { Ed25519PrivateKey } from '@libp2p/interface'
import { saveMeshSettings } from './settings-file.ts'
import { presentSettings } from './core/records.ts'
import type { MeshSetting, SettingState } from './core/settings.ts'
import type { Coordination } from '../../coordination/coordination.ts'
import { createSettingSigner } from './wire/mesh-settings.ts'
import type { SettingsStatusView } from './views.ts'
import { openPlane, type Stoppable } from '../../base/closers.ts'
import type { NodeContext } from '../context.ts'
import type { Reloading } from '../control/reloading.ts'
import type { Engines } from '../../databases/local/open-engines.ts'
import { ReplicatedEngine } from '../../databases/replication/replicated-engine.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import { type AllowedMember, allowedMembers } from '../../mesh/membership/access/peer-access.ts'
import type { SettingsAtStart } from './at-start.ts'
import { SettingsFollower } from './follower.ts'
import { MemberReports, type MemberReportsDeps } from './member-reports.ts'
import { problemsOf, ProblemLog, unapplied } from './problems.ts'
import { MeshDatabases, type MeshDatabasesDeps } from './mesh-databases.ts'
import { SettingsService, type SettingsServiceDeps } from './settings-service.ts'
import { settingsSource, type SourceDeps } from './source.ts'
import { waitAtMost } from '../../base/time/clock.ts'

/** Maximum time that a change waits for databases. They then open in the background. */
const DATABASES_WAIT_MS = 2_000
/** Maximum time that a starting node waits for databases. */
const START_WAIT_MS = 10_000

interface MeshSettingsDeps
  extends
    Pick<NodeContext, 'dataDir' | 'clock' | 'random' | 'log'>,
    Pick<SettingsAtStart, 'knownSettings'>,
    Pick<SettingsServiceDeps, 'checkDatabase'>,
    Pick<MeshDatabasesDeps, 'registry' | 'databaseRouting' | 'following'> {
  readonly options: SourceDeps['options'] & Pick<MeshDatabasesDeps, 'role'>
  readonly identity: Ed25519PrivateKey
  readonly engines: { readonly engines: Pick<Engines['engines'], 'has' | 'get'> }
  readonly membership: Pick<MembershipPlane, 'self' | 'nameOf'> & {
    readonly mesh: MemberReportsDeps['mesh']
    readonly members: Pick<MembershipPlane['members'], 'members'>
    readonly access: Pick<MembershipPlane['access'], 'isAllowed'>
    readonly permissions: Pick<MembershipPlane['permissions'], 'allows'>
  }
  readonly coordination: SourceDeps['coordination'] &
    Pick<SettingsServiceDeps, 'rivals'> & { readonly agreement: Coordination }
  readonly reloading: Pick<Reloading, 'changeSettings' | 'settingStates'>
}

export interface MeshSettingsPlane extends Stoppable {
  readonly service: SettingsService
  readonly databases: Pick<MeshDatabases, 'checkOwn' | 'takeOver'>
  /** Opens the last known databases, then follows the agreed settings. */
  start(): Promise<void>
  status(): SettingsStatusView
  counters(): object
}

export async function openMeshSettings(deps: MeshSettingsDeps): Promise<MeshSettingsPlane> {
  const { dataDir, membership, reloading, identity, clock, random, log } = deps
  const { agreement } = deps.coordination
  const known = deps.knownSettings
  const { self, mesh, permissions, nameOf } = membership
  return await openPlane(log, (closers) => {
    const problems = new ProblemLog(log)
    const databases = new MeshDatabases({
      ...deps,
      role: deps.options.role,
      isServed: (name) => deps.engines.engines.has(name),
      shareKeep: (name, keep) => {
        const engine = deps.engines.engines.get(name)
        if (engine instanceof ReplicatedEngine) engine.replica.shareKeep(keep)
      },
    })
    closers.keep('databases of the mesh', databases)
    const serve = async (settings: readonly MeshSetting[], waitMs: number): Promise<void> => {
      const opening = databases.change(settings).then(() => {
        problems.report(problemsOf(states()))
      })
      await waitAtMost(clock, waitMs, opening)
    }
    const follower = new SettingsFollower({
      agreement,
      source: () => settingsSource(deps),
      loaded: known,
      save: (settings) => saveMeshSettings(dataDir, settings),
      apply: async (records) => {
        const settings = presentSettings(records)
        await reloading.changeSettings(settings).catch((error: unknown) => {
          log.error({ err: error }, 'applying options of the whole mesh failed')
        })
        await serve(settings, DATABASES_WAIT_MS)
      },
      mayChange: (peerId) => peerId === self.peerId || permissions.allows('settings', [peerId]),
      clock,
      random,
      log,
    })
    closers.keep('follower of settings', follower)
    const states = (): ReadonlyMap<string, SettingState> =>
      unapplied([...reloading.settingStates, ...databases.states()], follower.refused, nameOf)
    const members = (): AllowedMember[] => allowedMembers(membership)
    const reports = new MemberReports({ mesh, members, follower, states })
    const nodeName = (): string => nameOf(self.peerId)
    const signer = createSettingSigner(identity)
    const { checkDatabase } = deps
    const { rivals } = deps.coordination
    const shared = { agreement, follower, signer, reports, checkDatabase, clock, log }
    return {
      databases,
      service: new SettingsService({ ...shared, states, nodeName, rivals }),
      start: async () => {
        await reports.start()
        await serve(presentSettings(known.records), START_WAIT_MS)
        follower.start()
      },
      status: () => ({ version: follower.version, problems: problemsOf(states()) }),
      counters: () => ({ settings: { ...follower.counters, ...reports.counters } }),
    }
  })
}
