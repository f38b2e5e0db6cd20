/** Finds out what runs this process, so that advice can name the settings that exist there. */
import { existsSync } from 'node:fs'

export type Deployment = 'kubernetes' | 'container' | 'systemd' | 'login'

/** Docker and Podman create these files in each container. */
const CONTAINER_FILES = ['/.dockerenv', '/run/.containerenv']

export function deploymentOf(
  { env, pid }: Pick<NodeJS.Process, 'env' | 'pid'> = process,
  exists: (path: string) => boolean = existsSync,
): Deployment {
  // The terminals of a desktop inherit this variable from a service, but have other PIDs.
  if (env['SYSTEMD_EXEC_PID'] === String(pid)) return 'systemd'
  if (env['KUBERNETES_SERVICE_HOST'] !== undefined) return 'kubernetes'
  if (pid === 1 || CONTAINER_FILES.some((path) => exists(path))) return 'container'
  // Before version 248, systemd sets no SYSTEMD_EXEC_PID.
  return env['NOTIFY_SOCKET'] === undefined ? 'login' : 'systemd'
}
