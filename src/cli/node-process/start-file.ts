/** The options that `rdb start` saves for the next start of the node. */
import { fstatSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { StartFile } from '../../node/restarts/start-file.ts'
import { RETIRED_FLAGS } from '../../node/config/retired/options.ts'
import { CONFIG_ENV, OPTION_TABLE } from '../../node/config/table.ts'
import { maskPasswords } from '../../base/options/values.ts'

export const nodeLogName = 'node.log'
export const rotatedLogName = 'node.log.1'
/** Sent over Node's IPC channel to the process that started the node. */
export const readyMessage = 'ready'
/** Options with URLs that may hold a token. They are not saved. */
const withheldKeys: ReadonlySet<string> = new Set(['alerts.webhook', 'traces.endpoint'])
/** Variables without secrets that decide which server a node reaches, and how it answers. */
export const savedVariables: readonly string[] = [
  CONFIG_ENV,
  ...`TZ NODE_EXTRA_CA_CERTS PGAPPNAME PGCHANNELBINDING PGCONNECT_TIMEOUT PGDATABASE PGHOST
    PGHOSTADDR PGLOADBALANCEHOSTS PGOPTIONS PGPASSFILE PGPORT PGREQUIREAUTH PGREQUIREPEER
    PGREQUIRESSL PGSERVICE PGSERVICEFILE PGSSLCERT PGSSLCERTMODE PGSSLCRL PGSSLCRLDIR PGSSLKEY
    PGSSLMAXPROTOCOLVERSION PGSSLMINPROTOCOLVERSION PGSSLMODE PGSSLNEGOTIATION PGSSLROOTCERT
    PGSSLSNI PGSYSCONFDIR PGTARGETSESSIONATTRS PGUSER`.split(/\s+/),
]

/** Reports whether the value must not be saved. A URL of etcd is secret only with a password. */
function holdsSecret(key: string, value: unknown): boolean {
  const text = String(value)
  return withheldKeys.has(key) || (key === 'coordination' && maskPasswords(text) !== text)
}

/** Builds the content of start.json from the flags (by option key) and the environment. */
export function startFileOf(
  flags: Readonly<Record<string, unknown>>,
  {
    dataDir,
    env,
    cwd,
    defaultName,
  }: {
    readonly dataDir: string
    readonly env: Readonly<Record<string, string | undefined>>
    readonly cwd: string
    readonly defaultName?: string
  },
): StartFile {
  const saved: Record<string, string> = {}
  const withheld: string[] = []
  for (const { key, flag, env: variable } of OPTION_TABLE) {
    if (flags[key] !== undefined && holdsSecret(key, flags[key])) withheld.push(flag)
    const value = env[variable]
    if (value === undefined) continue
    if (holdsSecret(key, value)) withheld.push(variable)
    else saved[variable] = value
  }
  for (const variable of savedVariables) {
    const value = env[variable]
    if (value !== undefined) saved[variable] = value
  }
  return {
    args: argsOf(flags),
    cwd,
    env: saved,
    withheld,
    logFile: logFileOf(dataDir),
    isEnvComplete: true,
    ...(defaultName === undefined ? {} : { defaultName }),
    ...(env['SYSTEMD_EXEC_PID'] === String(process.pid) ? { isService: true } : {}),
  }
}

/**
 * Writes options as arguments of `rdb start`.
 * @param flags by option key
 * @param withSecrets includes options whose value may hold a token
 */
export function argsOf(
  flags: Readonly<Record<string, unknown>>,
  { withSecrets = false }: { readonly withSecrets?: boolean } = {},
): string[] {
  const args = typeof flags['config'] === 'string' ? [`--config=${flags['config']}`] : []
  // The node itself drops a retired flag, and logs that.
  for (const { key, flag } of [...OPTION_TABLE, ...RETIRED_FLAGS]) {
    const given = flags[key]
    if (given === undefined || (holdsSecret(key, given) && !withSecrets)) continue
    for (const value of Array.isArray(given) ? (given as unknown[]) : [given])
      args.push(value === true ? flag : `${flag}=${String(value)}`)
  }
  return args
}

/** The path of node.log in the data folder, if stdout goes there. */
export function logFileOf(dataDir: string): string | null {
  const path = join(dataDir, nodeLogName)
  try {
    const [own, file] = [fstatSync(1), statSync(path)]
    return own.ino === file.ino && own.dev === file.dev ? path : null
  } catch {
    // There is no such file.
    return null
  }
}
