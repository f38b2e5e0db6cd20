/**
 * Parses the URL of etcd: `etcd://[USER[:PASSWORD]@]HOST[:PORT][,HOST[:PORT]…][?PARAMETER=VALUE…]`,
 * or `etcds://` for TLS. The parameters are `password-file`, and the files of etcdctl's options
 * `cacert`, `cert` and `key`.
 */
import type { HostPort } from '../../base/options/values.ts'
import { isIPv6 } from 'node:net'
import { resolve } from 'node:path'

export interface EtcdTarget {
  readonly hosts: readonly HostPort[]
  readonly isEncrypted: boolean
  readonly user: string | null
  readonly password: string | null
  /**
   * Path of the password file. It is read at each login, so that a changed password takes effect.
   */
  readonly passwordFile: string | null
  /** Path of a PEM file; null for the certificate authorities of the system. */
  readonly caFile: string | null
  readonly certFile: string | null
  readonly keyFile: string | null
}

const defaultPort = 2379
const hostsMax = 16
const urlForm = /^(etcds?):\/\/(?:([^@/?#\s]*)@)?([^@/?#\s]+)\/?(?:\?([^#\s]*))?$/
const hostForm = /^(?:\[([^\]]+)\]|([A-Za-z0-9._-]+))(?::(\d{1,5}))?$/
const fileParameters = ['password-file', 'cacert', 'cert', 'key'] as const

/**
 * Returns the target, or the end of a sentence that says what is wrong with the URL. That sentence
 * quotes nothing of the URL, which may hold a password.
 * @param folder base of relative file paths
 */
export function readEtcdUrl(text: string, folder: string): EtcdTarget | string {
  const [, scheme, login, hostList = '', query = ''] = urlForm.exec(text) ?? []
  if (scheme === undefined)
    return 'is not a URL of etcd; write etcd://HOST:PORT, with commas between several hosts'
  const hosts = hostList.split(',').map(readHost)
  if (!hosts.every((host) => host !== null))
    return 'names a host without the form HOST:PORT, such as etcd1:2379 or [::1]:2379'
  if (hosts.length > hostsMax) return `names ${hosts.length} hosts; at most ${hostsMax} are used`
  const given = new URLSearchParams(query)
  if ([...given.keys()].some((key) => !fileParameters.some((known) => known === key)))
    return `has an unknown parameter; there are ${fileParameters.join(', ')}`
  const credentials = readLogin(login)
  if (credentials === null)
    return 'has a user or password that is not encoded; write %25 for a percent sign'
  const file = (key: (typeof fileParameters)[number]): string | null => {
    const path = given.get(key)
    return path === null ? null : resolve(folder, path)
  }
  const target: EtcdTarget = {
    hosts,
    isEncrypted: scheme === 'etcds',
    ...credentials,
    passwordFile: file('password-file'),
    caFile: file('cacert'),
    certFile: file('cert'),
    keyFile: file('key'),
  }
  return contradictionIn(target) ?? target
}

function contradictionIn(target: EtcdTarget): string | null {
  const { isEncrypted, user, password, passwordFile, caFile, certFile, keyFile } = target
  if (!isEncrypted && [caFile, certFile, keyFile].some((path) => path !== null))
    return 'names TLS files; write etcds:// to use them'
  if ((certFile === null) !== (keyFile === null))
    return 'needs both cert and key, or neither of them'
  const passwords = [password, passwordFile].filter((given) => given !== null).length
  if (user === null && passwords > 0) return 'has a password file but no user; write USER@HOST'
  return user !== null && passwords !== 1
    ? 'needs one password for its user: add ?password-file=PATH, or write USER:PASSWORD@HOST'
    : null
}

function readHost(text: string): HostPort | null {
  const [, ipv6, name, digits] = hostForm.exec(text) ?? []
  const host = ipv6 ?? name
  const port = Number(digits ?? defaultPort)
  if (host === undefined || port < 1 || port > 65_535) return null
  return ipv6 !== undefined && !isIPv6(ipv6) ? null : { host, port }
}

function readLogin(text: string | undefined): Pick<EtcdTarget, 'user' | 'password'> | null {
  if (text === undefined) return { user: null, password: null }
  const [user = '', ...password] = text.split(':')
  try {
    return user === ''
      ? null
      : {
          user: decodeURIComponent(user),
          password: password.length === 0 ? null : decodeURIComponent(password.join(':')),
        }
  } catch {
    // The percent sign does not start a valid escape.
    return null
  }
}
