/** The table of all control methods. The command line imports only its type. */
import { leaseMethods } from '../../coordination/leases/control.ts'
import { coordinationMethods } from '../../coordination/control.ts'
import { databaseMethods } from '../../databases/control.ts'
import { latencyMethods } from '../../mesh/latency/control.ts'
import { loadMethods } from '../../mesh/load/control.ts'
import { accessMethods } from '../../mesh/membership/access/control.ts'
import { membershipMethods } from '../../mesh/membership/control.ts'
import { joiningMethods } from '../../mesh/membership/joining/control.ts'
import { keyMethods } from '../../mesh/membership/keys/control.ts'
import { monitoringMethods } from '../../monitoring/control.ts'
import { forecastMethods } from '../../monitoring/forecast/control.ts'
import { costMethods } from '../../monitoring/cost/control.ts'
import { quietHourMethods } from '../../monitoring/forecast/quiet-hour/control.ts'
import { routingMethods } from '../../queries/routing/control.ts'
import { twoPhaseMethods } from '../../queries/two-phase/control.ts'
import { userMethods } from '../../servers/access/users/control.ts'
import { backupMethods } from '../databases/backups/control.ts'
import { registryMethods } from '../databases/control.ts'
import { settingsMethods } from '../mesh-settings/control.ts'
import { restartMethods } from '../restarts/control.ts'
import { nodeMethods } from './control.ts'
import { steeringMethods } from '../../servers/postgres/steering/control.ts'

export const controlMethods = {
  ...membershipMethods,
  ...keyMethods,
  ...joiningMethods,
  ...accessMethods,
  ...latencyMethods,
  ...loadMethods,
  ...coordinationMethods,
  ...leaseMethods,
  ...databaseMethods,
  ...routingMethods,
  ...twoPhaseMethods,
  ...monitoringMethods,
  ...forecastMethods,
  ...costMethods,
  ...quietHourMethods,
  ...userMethods,
  ...steeringMethods,
  ...nodeMethods,
  ...registryMethods,
  ...backupMethods,
  ...settingsMethods,
  ...restartMethods,
}

export type ControlMethods = typeof controlMethods
