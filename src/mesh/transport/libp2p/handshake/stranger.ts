/**
 * `/reedbase/stranger/1.0`: the encrypter that a dialler offers last. Two nodes settle on it when
 * they share no other, so that the handshake fails with a reason.
 *
 * The dialler sends one line, `VERSION LABEL FINGERPRINT,FINGERPRINT…`, with its wire version, its
 * cluster label and the first 8 digits of each key's fingerprint. The listener answers with one
 * word, `version`, `cluster` or `key`, and a line feed. A line has at most 256 bytes. Neither side
 * is authenticated: the exchange explains a refusal and never lifts one.
 */
import type { ConnectionEncrypter, SecuredConnection } from '@libp2p/interface'
import { clusterLabelPattern, wireVersion } from '../../cluster.ts'
import { abortWith, readLine, untilClosed } from './lines.ts'

export const STRANGER_PROTOCOL = '/reedbase/stranger/1.0'
/** Maximum length of a line of the stranger protocol. */
export const STRANGER_LINE_BYTES_MAX = 256

/** `version`: another wire version; `cluster`: another label; `key`: no cluster key in common. */
export type StrangerReason = 'version' | 'cluster' | 'key'

/** The line that a dialler sends about itself. */
export interface Knock {
  readonly version: number
  readonly label: string
  /** The first 8 digits of each key's fingerprint. */
  readonly fingerprints: readonly string[]
}

const reasons: readonly StrangerReason[] = ['version', 'cluster', 'key']
/** Marks the error, because libp2p keeps only the message of what stopped a handshake. */
const errorPrefix = 'refused as a stranger: '

/** The reason in an error of a handshake with a stranger; null for any other error. */
export function strangerReason(error: unknown): StrangerReason | null {
  if (!(error instanceof Error) || !error.message.startsWith(errorPrefix)) return null
  const word = error.message.slice(errorPrefix.length)
  return reasons.find((reason) => reason === word) ?? null
}

export function createStrangerEncrypter(
  own: () => Omit<Knock, 'version'>,
  onKnock: (knock: Knock) => void,
): ConnectionEncrypter {
  return {
    protocol: STRANGER_PROTOCOL,
    async secureOutbound(connection, options): Promise<SecuredConnection> {
      abortWith(connection, options?.signal)
      const { label, fingerprints } = own()
      connection.send(Buffer.from(`${wireVersion} ${label} ${fingerprints.join(',')}\n`))
      throw new Error(`${errorPrefix}${await readLine(connection, STRANGER_LINE_BYTES_MAX)}`)
    },
    async secureInbound(connection, options): Promise<SecuredConnection> {
      abortWith(connection, options?.signal)
      const knock = parseKnock(await readLine(connection, STRANGER_LINE_BYTES_MAX))
      if (knock === null) throw new Error('A stranger sent a malformed line.')
      const reason =
        knock.version !== wireVersion ? 'version' : knock.label === own().label ? 'key' : 'cluster'
      onKnock(knock)
      connection.send(Buffer.from(`${reason}\n`))
      await untilClosed(connection)
      throw new Error(`${errorPrefix}${reason}`)
    },
  }
}

export function parseKnock(line: string): Knock | null {
  const [, version, label = '', fingerprints = ''] =
    /^(\d{1,6}) (\S+) ((?:[0-9a-f]{8}(?:,[0-9a-f]{8})*)?)$/.exec(line) ?? []
  if (version === undefined || !clusterLabelPattern.test(label)) return null
  return {
    version: Number(version),
    label,
    fingerprints: fingerprints === '' ? [] : fingerprints.split(','),
  }
}
