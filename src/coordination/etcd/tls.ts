/** Reads the TLS files for etcd, and explains failed TLS connections. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { MeshError } from '../../base/errors.ts'
import type { EtcdTarget } from './target.ts'

export interface TlsFiles {
  readonly ca: Buffer | undefined
  readonly cert: Buffer | undefined
  readonly key: Buffer | undefined
}

export interface TlsProblem {
  readonly reason: string
  readonly nextStep: string
}

/** @throws MeshError ERR_NO_COORDINATION, which names the file at fault */
export async function readTlsFiles({ caFile, certFile, keyFile }: EtcdTarget): Promise<TlsFiles> {
  const files = {
    ca: await readPem('cacert', caFile, (content) => new X509Certificate(content)),
    cert: await readPem('cert', certFile, (content) => new X509Certificate(content)),
    key: await readPem('key', keyFile, createPrivateKey),
  }
  const { cert, key } = files
  const isPair =
    cert === undefined ||
    key === undefined ||
    new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))
  if (isPair) return files
  throw new MeshError(
    'ERR_NO_COORDINATION',
    `the key ${keyFile} for etcd does not belong to the certificate ${certFile}`,
    { nextStep: 'Name both files of the same renewal as cert and key in the option coordination.' },
  )
}

async function readPem(
  parameter: string,
  path: string | null,
  check: (content: Buffer) => unknown,
): Promise<Buffer | undefined> {
  if (path === null) return undefined
  try {
    const content = await readFile(path)
    check(content)
    return content
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const isUnread = code?.startsWith('E') === true && !code.startsWith('ERR_')
    const what = parameter === 'key' ? 'private key without a passphrase' : 'certificate'
    throw new MeshError(
      'ERR_NO_COORDINATION',
      isUnread
        ? `the ${parameter} for etcd cannot be read: ${message}`
        : `the ${parameter} for etcd, ${path}, holds no ${what}`,
      {
        nextStep: isUnread
          ? `Make the file readable for this user, or correct ${parameter} in the option coordination.`
          : `Name a PEM file with a ${what} as ${parameter} in the option coordination.`,
        cause: error,
      },
    )
  }
}

const unknownAuthority: ReadonlySet<string> = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
])
/** Alerts with which a server refuses the certificate of its client, or the lack of one. */
const refusedCertificate = /alert ((?:\w+ )?certificate(?: \w+)?|unknown ca)/

/** Returns null for an error that has nothing to do with certificates. */
export function tlsProblemOf(error: unknown, { certFile }: EtcdTarget): TlsProblem | null {
  const { code = '', message } = error as NodeJS.ErrnoException
  const [, alert] = refusedCertificate.exec(message) ?? []
  if (alert !== undefined)
    return certFile === null
      ? {
          reason: 'it requires a client certificate',
          nextStep: 'Name one with ?cert=PATH&key=PATH in the option coordination.',
        }
      : {
          reason: `it refuses the client certificate ${certFile} (${alert})`,
          nextStep:
            'Name a valid one for clients, issued by the authority in --trusted-ca-file of etcd.',
        }
  if (unknownAuthority.has(code))
    return {
      reason: `the authority of its certificate is unknown (${code})`,
      nextStep:
        'Name the certificate of its authority with ?cacert=PATH in the option coordination.',
    }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return {
      reason: message,
      nextStep: 'Write the host in the option coordination as its certificate names it.',
    }
  return code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID'
    ? { reason: message, nextStep: 'Renew the certificate of that etcd server, or set the clocks.' }
    : null
}
