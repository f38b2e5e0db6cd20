/** Loads a TLS certificate and its key, and refuses a wrong pair before a port opens. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { systemClock } from '../../base/time/system-clock.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { readOptionFile, readSecretFile } from './option-files.ts'

export interface TlsFiles {
  readonly cert: Buffer
  readonly key: Buffer
}

export interface LoadedTls extends TlsFiles {
  /** The file that the certificate was read from. */
  readonly certPath: string
}

/** Options that name the files. */
export interface TlsPaths {
  readonly tlsCert: string | null
  readonly tlsKey: string | null
}

interface Paths {
  /** Group of the options that name the files. */
  readonly group: 'http' | 'postgres'
  readonly certPath: string
  readonly keyPath: string
}

/**
 * Returns null if neither file is named. Warns about a key that other users can read.
 * @throws MeshError ERR_OPTION_INVALID, which names the option or file at fault
 */
export async function loadTls(
  group: Paths['group'],
  { tlsCert, tlsKey }: TlsPaths,
  log: Log,
): Promise<LoadedTls | null> {
  if (tlsCert === null && tlsKey === null) return null
  if (tlsCert === null || tlsKey === null) {
    const [given, missing] = tlsCert === null ? ['tlsKey', 'tlsCert'] : ['tlsCert', 'tlsKey']
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `${group}.${given} is set without ${group}.${missing}`,
    )
  }
  const files = {
    certPath: tlsCert,
    cert: await readOptionFile(`${group}.tlsCert`, tlsCert),
    key: await readSecretFile(`${group}.tlsKey`, tlsKey, log),
  }
  checkTls(files, { group, certPath: tlsCert, keyPath: tlsKey })
  const problem = periodProblem(files.cert, systemClock.wallMs())
  if (problem !== null)
    log.error(
      { path: tlsCert, nextStep: 'Renew the certificate, then run rdb reload.' },
      `the certificate ${tlsCert} ${problem}, so clients refuse it`,
    )
  return files
}

/** @throws MeshError ERR_OPTION_INVALID, which names the file at fault */
export function checkTls({ cert, key }: TlsFiles, { group, certPath, keyPath }: Paths): void {
  const certificate = readCertificate(cert, `${group}.tlsCert`, certPath)
  const privateKey = readKey(key, `${group}.tlsKey`, keyPath)
  if (!certificate.checkPrivateKey(privateKey))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the key ${keyPath} does not belong to the certificate ${certPath}`,
      {
        nextStep:
          'Copy both files of the same renewal; the certificate of the node itself must come first in its file.',
        details: { certPath, keyPath },
      },
    )
  try {
    createSecureContext({ cert, key })
  } catch (error) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `TLS cannot use the certificate ${certPath} with the key ${keyPath}: ${(error as Error).message}`,
      {
        nextStep: 'Create a new key and certificate, with RSA of at least 2048 bits or ECDSA.',
        details: { certPath, keyPath },
        cause: error,
      },
    )
  }
}

function readCertificate(cert: Buffer, option: string, path: string): X509Certificate {
  try {
    return new X509Certificate(cert)
  } catch (error) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the file of ${option}, ${path}, holds no readable certificate`,
      {
        nextStep: 'Name a PEM file that begins with -----BEGIN CERTIFICATE-----.',
        details: { path },
        cause: error,
      },
    )
  }
}

function readKey(key: Buffer, option: string, path: string): KeyObject {
  try {
    return createPrivateKey(key)
  } catch (error) {
    // Both PEM formats of an encrypted key have this word in their first lines.
    const isEncrypted = key.includes('ENCRYPTED')
    throw new MeshError(
      'ERR_OPTION_INVALID',
      isEncrypted
        ? `the key ${path} has a passphrase, which the node cannot ask for`
        : `the file of ${option}, ${path}, holds no readable private key`,
      {
        nextStep: isEncrypted
          ? `Save the key without it, readable only for the node: (umask 077; openssl pkey -in ${path} -out key.pem)`
          : 'Name a PEM file with an unencrypted private key.',
        details: { path },
        cause: error,
      },
    )
  }
}

/**
 * Returns why clients refuse the certificate at this time; null if they accept it. The node still
 * serves such a certificate, because an expiry date must not keep it from starting.
 */
export function periodProblem(cert: Buffer, wallMs: number): string | null {
  const { validFrom, validTo } = new X509Certificate(cert)
  if (Date.parse(validTo) <= wallMs) return `expired on ${dayOf(validTo)}`
  return Date.parse(validFrom) > wallMs ? `is not valid before ${dayOf(validFrom)}` : null
}

function dayOf(date: string): string {
  return new Date(date).toISOString().slice(0, 10)
}
