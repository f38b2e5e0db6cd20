/**
 * Reads `postgres://user@host1:port1,host2:port2/database?parameter=value` as libpq does (manual,
 * "Connection URIs"); the URL class of JavaScript takes one host only.
 */

/** Parameters by their libpq names; lists of hosts and ports are separated by commas. */
export type ConnectionParameters = Readonly<Record<string, string>>

const SCHEME = /^postgres(?:ql)?:\/\//i
const HOST = /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(\d*))?$/

/** @throws RangeError, without the text, which may hold a password */
export function parseConnectionUri(uri: string): ConnectionParameters {
  const scheme = SCHEME.exec(uri)
  if (scheme === null) throw new RangeError('is not one that begins with postgres://')
  const [, authority = '', path = '', query = ''] =
    /^([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(uri.slice(scheme[0].length)) ?? []
  const at = authority.indexOf('@')
  const [user = '', ...password] = at < 0 ? [] : authority.slice(0, at).split(':')
  const parameters: Record<string, string> = {}
  const set = (name: string, value: string): void => {
    if (value !== '') parameters[name] = value
  }
  set('user', decode(user))
  set('password', decode(password.join(':')))
  const hosts = authority
    .slice(at + 1)
    .split(',')
    .map((text) => {
      const match = HOST.exec(text)
      if (match === null) throw new RangeError('has a host that cannot be read')
      return { host: decode(match[1] ?? match[2] ?? ''), port: match[3] ?? '' }
    })
  if (hosts.some(({ host }) => host !== '')) set('host', hosts.map(({ host }) => host).join(','))
  if (hosts.some(({ port }) => port !== '')) set('port', hosts.map(({ port }) => port).join(','))
  set('dbname', decode(path))
  for (const pair of query.split('&').filter((text) => text !== '')) {
    const [name = '', ...value] = pair.split('=')
    parameters[decode(name)] = decode(value.join('='))
  }
  return parameters
}

/** Returns the URI of another database at the same server. The name must need no encoding. */
export function withDatabase(uri: string, name: string): string {
  return uri
    .replace(/^([^/]*\/\/[^/?]*)[^?]*/, `$1/${name}`)
    .replace(/(?<=[?&]dbname=)[^&]*/g, name)
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw new RangeError('has a percent sign that begins no encoded character')
  }
}
