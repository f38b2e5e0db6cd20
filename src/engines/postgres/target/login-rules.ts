/** Judges the steps of a server's login by `require_auth` and `channel_binding`. */
import { MeshError } from '../../../base/errors.ts'
import type { ConnectionParameters } from './connection-uri.ts'

/** The logins that a node can make; with `none` the server asks for nothing. */
const LOGINS = ['scram-sha-256', 'md5', 'password', 'none'] as const
export type Login = (typeof LOGINS)[number]
const METHODS: readonly string[] = [...LOGINS, 'gss', 'sspi', 'oauth']

/** Returns the logins that a value of `require_auth` allows; none if it is malformed. */
export function allowedLogins(requireAuth = ''): readonly Login[] {
  if (requireAuth === '') return LOGINS
  const items = requireAuth.split(',')
  const isNegated = requireAuth.startsWith('!')
  const methods = items.map((item) => item.replace(/^!/, ''))
  const isValid =
    items.every((item) => item.startsWith('!') === isNegated) &&
    methods.every((method) => METHODS.includes(method)) &&
    new Set(methods).size === methods.length
  return isValid ? LOGINS.filter((login) => methods.includes(login) !== isNegated) : []
}

/** Returns the reason to refuse the login that the server has chosen; null if it is allowed. */
export function loginRefusal(
  { require_auth: required, channel_binding: binding }: ConnectionParameters,
  login: Login,
  isBound: boolean,
): MeshError | null {
  if (!allowedLogins(required).includes(login))
    return serverRefusal(
      `require_auth=${required}: the server ${login === 'none' ? 'asks for no authentication' : `asks for authentication by ${login}`}`,
      'Check that the URL leads to the right server. Then change its method in pg_hba.conf, or require_auth.',
    )
  if (binding === 'require' && !isBound)
    return serverRefusal(
      'channel_binding=require: the server logs in without channel binding',
      'Use TLS and scram-sha-256 in pg_hba.conf, or leave out channel_binding.',
    )
  return null
}

/** The error for a server that does not meet the URL's demands. */
export function serverRefusal(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_NOT_SERVING', message, { nextStep, details: { started: 'no' } })
}
