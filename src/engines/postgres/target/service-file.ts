/** Named groups of connection parameters (libpq manual, "The Connection Service File"). */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { MeshError } from '../../../base/errors.ts'
import type { ConnectionParameters } from './connection-uri.ts'
import { decodeSettings } from '../../../base/files/settings-text.ts'
import { homeFolder } from './system-user.ts'

/** The folder of the system's service file in Debian's libpq, unless PGSYSCONFDIR is set. */
const SYSTEM_FOLDER = '/etc/postgresql-common'

/** The first file that has the service counts. @throws MeshError ERR_DATABASE_PATH */
export function readService(
  service: string,
  env: Readonly<NodeJS.ProcessEnv>,
): ConnectionParameters {
  const files = [
    env['PGSERVICEFILE'] ?? join(homeFolder(), '.pg_service.conf'),
    join(env['PGSYSCONFDIR'] ?? SYSTEM_FOLDER, 'pg_service.conf'),
  ]
  for (const path of files) {
    if (!existsSync(path)) continue
    const found = serviceIn(readText(path), service)
    if (found === null) continue
    // Parameters that the node cannot see may restrict the connection.
    if (Object.keys(found).some((name) => name === 'service' || name.startsWith('ldap')))
      throw new MeshError(
        'ERR_DATABASE_PATH',
        `the service ${service} in ${path} refers to another service or to LDAP`,
        { nextStep: 'Write all its parameters into its own section.' },
      )
    return found
  }
  throw new MeshError(
    'ERR_DATABASE_PATH',
    `the service ${service} is in none of the files ${files.join(' and ')}`,
    { nextStep: 'Correct service= in the URL, or name the file with PGSERVICEFILE.' },
  )
}

function readText(path: string): string {
  try {
    return decodeSettings(readFileSync(path), path, 'ERR_DATABASE_PATH')
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw new MeshError(
      'ERR_DATABASE_PATH',
      `the service file ${path} cannot be read: ${(error as Error).message}`,
      { nextStep: 'Check its permissions.', cause: error },
    )
  }
}

/** Returns the parameters of a service; null if the file has no such section. */
export function serviceIn(text: string, service: string): ConnectionParameters | null {
  let found: Record<string, string> | null = null
  for (const line of text.split(/\r?\n/).map((raw) => raw.trim())) {
    if (line === '' || line.startsWith('#')) continue
    if (line.startsWith('[')) {
      if (found !== null) return found
      if (line === `[${service}]`) found = {}
      continue
    }
    const [name = '', ...value] = line.split('=')
    if (found !== null) found[name.trim()] ??= value.join('=').trim()
  }
  return found
}
