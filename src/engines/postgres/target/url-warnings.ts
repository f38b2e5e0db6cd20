/** Finds the parameters of a database's URL that do less than they seem to. */
import { nearestName } from '../../../base/options/suggestion.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import { PARAMETERS } from './parameter-names.ts'

const OWN_PARAMETERS = ['connections', 'pool', 'roles', 'servers', 'reader', 'passfile']

export function urlWarnings(database: string, { unknown, parameters }: ConnectionTarget): string[] {
  const warnings = unknown.map((name) => {
    const meant = nearestName(name, [...OWN_PARAMETERS, ...Object.keys(PARAMETERS)])
    const advice =
      meant === null || meant === name
        ? 'Check its spelling against "URLs" in docs/guides/postgresql-reference.md.'
        : `Did you mean ${meant}?`
    return `The URL of ${database} has the parameter ${shownName(name)}, which has no effect. ${advice}`
  })
  const { sslmode, sslrootcert } = parameters
  if (sslmode === 'require' && sslrootcert === undefined)
    warnings.push(
      `The connection to the server of ${database} is encrypted, but sslmode=require does not check who the server is. Use sslmode=verify-full over a network.`,
    )
  if ((sslrootcert ?? 'system') !== 'system' && [undefined, 'allow', 'prefer'].includes(sslmode))
    warnings.push(
      `The URL of ${database} has sslrootcert, which counts only with sslmode=require or stronger. Add sslmode=verify-full.`,
    )
  return warnings
}

/** Hides an unusual name: a password with a ? in it would end up as one. */
function shownName(name: string): string {
  return /^[a-z_]{1,40}$/i.test(name) ? name : 'with an unusual name'
}
