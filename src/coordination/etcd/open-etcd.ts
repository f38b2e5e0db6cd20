/** Opens coordination through etcd, which replaces the mesh's own voters. */
import type { Clock } from '../../base/time/clock.ts'
import { type Coordination, type CoordinationListener, DECISIONS_PREFIX } from '../coordination.ts'
import type { Log } from '../../base/log.ts'
import { EtcdClaims } from './claims.ts'
import { EtcdGateway, type EtcdStatus } from './gateway.ts'
import { EtcdHttp } from './http.ts'
import type { EtcdTarget } from './target.ts'
import { EtcdValues } from './values.ts'
import { EtcdWatch } from './watch.ts'
import { Listeners } from '../../base/listeners.ts'

export interface EtcdCoordination extends Coordination {
  readonly status: EtcdStatus
  stop(): void
}

interface EtcdDeps {
  readonly target: EtcdTarget
  /** Separates the keys of meshes that share one etcd. */
  readonly clusterLabel: string
  readonly clock: Clock
  readonly log: Log
}

/**
 * Connects in the background: calls reject until etcd answers. No leader is ever reported, because
 * etcd's leader is not a node of the mesh.
 * @throws MeshError ERR_NO_COORDINATION if a TLS file cannot be used
 */
export async function openEtcd(deps: EtcdDeps): Promise<EtcdCoordination> {
  const { target, clusterLabel, clock, log } = deps
  const http = await EtcdHttp.open(target)
  const gateway = new EtcdGateway({ target, http, clock, log })
  const folder = `/reedbase/${clusterLabel}/`
  const claims = new EtcdClaims({
    gateway,
    folder: `${folder}claims/`,
    user: target.user,
    wallMs: () => clock.wallMs(),
  })
  const values = new EtcdValues(gateway, `${folder}values/`, target.user)
  const listeners = new Listeners<CoordinationListener>(log)
  const notifyOfClaims = (): void => listeners.notify((one) => one.handleClaimsChanged?.())
  const notifyOfValues = (): void => listeners.notify((one) => one.handleValuesChanged?.())
  const watch = new EtcdWatch({
    gateway,
    prefix: folder,
    clock,
    log,
    onChange: ({ key, isRemoved }) => {
      if (key.startsWith(`${folder}values/${DECISIONS_PREFIX}`)) return
      if (key.startsWith(`${folder}values/`)) notifyOfValues()
      else if (isRemoved && claims.isConcernedBy(key)) notifyOfClaims()
    },
    onGap: () => {
      notifyOfClaims()
      notifyOfValues()
    },
  })
  return {
    claim: async (claim, signal) => await claims.claim(claim, signal),
    renew: async (claimIds, signal) => await claims.renew(claimIds, signal),
    release: async (claimId, signal) => await claims.release(claimId, signal),
    leases: async (signal) => await claims.list(signal),
    values: async (prefix, signal) => await values.list(prefix, signal),
    change: async (change, signal) => await values.change(change, signal),
    observe: (listener) => listeners.add(listener),
    get status() {
      return gateway.status
    },
    stop: () => {
      watch.stop()
      http.close()
    },
  }
}
