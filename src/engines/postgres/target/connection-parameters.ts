/** Combines the parameters of a URL, its service and the environment, and checks them. */
import { MeshError } from '../../../base/errors.ts'
import { nearestName } from '../../../base/options/suggestion.ts'
import type { ConnectionParameters } from './connection-uri.ts'
import { allowedLogins } from './login-rules.ts'
import { isKnown, PARAMETERS, TLS_VERSIONS } from './parameter-names.ts'
import { readService } from './service-file.ts'

/** Creates the error for a fault; `what` continues a sentence about the parameters' source. */
type Refuse = (what: string, nextStep: string) => MeshError

/** Names of restrictions, also as other drivers spell them, such as `channelBinding`. */
const RESTRICTION =
  /^(?:ssl|tls|require|gssenc|channel_?b|target_?se|scram|min_?protocol)\w{0,30}$/i
const RESTRICTIONS = Object.keys(PARAMETERS).filter((name) => RESTRICTION.test(name))
/** Values with which a parameter of any driver restricts nothing. */
const LENIENT = /^(?:disabled?|allow|prefer\w*|any|false|off|0)$/i
/** Values of sslmode that permit a connection without TLS. */
const PLAIN_MODES = ['disable', 'allow', 'prefer']
/** Values of sslmode that check the server against a given root certificate. */
const CHECKING_MODES = ['require', 'verify-ca', 'verify-full']
/** `ssl` is JDBC's; libpq takes its `true` for `require`, too. */
const SSL_VALUES: Readonly<Record<string, string>> = {
  true: 'require',
  '1': 'require',
  false: 'disable',
  '0': 'disable',
}

/**
 * Returns the URL's parameters, completed by its service and then the environment, as in libpq.
 * @throws MeshError ERR_DATABASE_PATH, ERR_OPTION_INVALID
 */
export function parametersOf(
  { parameters }: { readonly parameters: ConnectionParameters },
  env: Readonly<NodeJS.ProcessEnv> = process.env,
): ConnectionParameters {
  const service = parameters['service'] ?? env['PGSERVICE'] ?? ''
  const defaults: Record<string, string> = {}
  for (const [name, { variable }] of Object.entries(PARAMETERS)) {
    const value = variable === undefined ? undefined : env[variable]
    if (value !== undefined && value !== '') defaults[name] = value
  }
  const given = {
    ...normalized(defaults),
    ...(service === '' ? {} : normalized(readService(service, env))),
    ...parameters,
  }
  const all = { ...given, sslmode: sslModeOf(given) }
  checkParameters(
    all,
    (what, nextStep) =>
      new MeshError(
        'ERR_OPTION_INVALID',
        `the URL, together with its service and the PG* variables, ${what}`,
        { nextStep },
      ),
  )
  return all
}

/** Anybody can get a certificate from a public authority, so `system` checks the host name, too. */
function sslModeOf({ sslmode, sslrootcert }: ConnectionParameters): string {
  if (sslrootcert !== 'system') return sslmode ?? 'prefer'
  return sslmode === undefined || CHECKING_MODES.includes(sslmode) ? 'verify-full' : sslmode
}

/** Turns `ssl` and `requiressl` of one source into `sslmode`, and respells TLS versions. */
export function normalized(given: ConnectionParameters): ConnectionParameters {
  const parameters = new Map<string, string>()
  for (const [name, value] of Object.entries(given)) {
    if (name === 'ssl' || name === 'requiressl') {
      const required = value.startsWith('1') ? 'require' : undefined
      const mode = name === 'ssl' ? (SSL_VALUES[value] ?? value) : required
      const before = parameters.get('sslmode')
      // The later of the two counts, as in libpq, but an alias never weakens sslmode.
      const counts = before === undefined || (mode === 'require' && PLAIN_MODES.includes(before))
      if (mode !== undefined && counts) parameters.set('sslmode', mode)
    } else if (/^ssl_m.._protocol_version$/.test(name))
      parameters.set(name, value.replace(/^tlsv/i, 'TLSv'))
    else parameters.set(name, value)
  }
  return Object.fromEntries(parameters)
}

/** Refuses what libpq refuses, and every restriction that a node cannot enforce. */
export function checkParameters(parameters: ConnectionParameters, refuse: Refuse): void {
  for (const [name, value] of Object.entries(parameters)) {
    if (isKnown(name)) checkValue(name, value, refuse)
    else if (mayRestrict(name, value))
      throw refuse(
        `has the parameter ${name}, which is not known here`,
        'Check its spelling against "URLs" in docs/guides/postgresql-reference.md, or leave it out.',
      )
  }
  const isPort = (port: string): boolean =>
    port === '' || (/^\d{1,5}$/.test(port) && Number(port) > 0 && Number(port) < 65_536)
  if (!(parameters['port'] ?? '').split(',').every(isPort))
    throw refuse('has a port that is none', 'Use a port from 1 to 65535.')
  if (allowedLogins(parameters['require_auth']).length === 0)
    throw refuse(
      'has a require_auth that is malformed, or allows no login that a node can make',
      'List some of scram-sha-256, md5, password and none, each once, and either all or none of them with a ! in front.',
    )
  checkTls(parameters, refuse)
}

/** Whether an unknown parameter may be a misspelt restriction, or that of another driver. */
function mayRestrict(name: string, value: string): boolean {
  // An unusual name may be part of a password, which an error must not repeat.
  if (!/^[\w-]{1,40}$/.test(name)) return false
  // `reader` and `roles=server` count only in the URL, and in this spelling.
  if (/^(?:ssl|reader)/i.test(name) || (/^role/i.test(name) && value === 'server')) return true
  const isSimilar = RESTRICTION.test(name) || nearestName(name, RESTRICTIONS) !== null
  return isSimilar && !LENIENT.test(value)
}

function checkValue(name: string, value: string, refuse: Refuse): void {
  const { choices, nextStep } = PARAMETERS[name] ?? {}
  if (choices === undefined || choices.includes(value)) return
  // An empty value cancels a default of the environment, where there need not be one.
  if (value === '' && (choices === TLS_VERSIONS || nextStep !== undefined)) return
  throw nextStep === undefined
    ? refuse(`has an unknown ${name}`, `Use one of ${choices.join(', ')}.`)
    : refuse(`has a value of ${name} that a node cannot enforce`, nextStep)
}

function checkTls(parameters: ConnectionParameters, refuse: Refuse): void {
  const { sslmode, sslrootcert, sslnegotiation } = parameters
  if (sslrootcert === 'system' && sslmode !== undefined && !CHECKING_MODES.includes(sslmode))
    throw refuse(
      `has sslrootcert=system with the weaker sslmode=${sslmode}`,
      'Use sslmode=verify-full: anybody can get a certificate from a public authority.',
    )
  if (sslnegotiation === 'direct' && sslmode !== undefined && PLAIN_MODES.includes(sslmode))
    throw refuse(
      `has sslnegotiation=direct with sslmode=${sslmode}, which permits plain connections`,
      'Use sslmode=require or verify-full.',
    )
  const { ssl_min_protocol_version: lowest = '', ssl_max_protocol_version: highest = '' } =
    parameters
  // The names of the versions sort as the versions do.
  if (highest !== '' && lowest > highest)
    throw refuse(
      'has an ssl_min_protocol_version above its ssl_max_protocol_version',
      'Raise the maximum, or leave it out.',
    )
}
