/** Loads the certificate for PostgreSQL clients, and replaces it at a reload. */
import { isDeepStrictEqual } from 'node:util'
import { MeshError } from '../../base/errors.ts'
import type { PreparedReload } from '../../base/options/reload.ts'
import type { Log } from '../../base/log.ts'
import type { HttpOptions } from '../http/options.ts'
import { isLoopback } from '../../base/net/loopback.ts'
import { loadTls, type LoadedTls, type TlsPaths } from '../listening/tls-files.ts'
import type { PostgresServerOptions } from './options.ts'

export const RELOADED_TLS = ['postgres.tlsCert', 'postgres.tlsKey', 'http.tlsCert', 'http.tlsKey']

export interface TlsOptions {
  /** The certificate for HTTP also serves PostgreSQL clients, unless they have their own. */
  readonly http: HttpOptions
  readonly postgres: PostgresServerOptions
}

/**
 * Returns null without a certificate, which clients on loopback do not need.
 * @throws MeshError ERR_POSTGRES_UNPROTECTED beyond loopback without one; ERR_OPTION_INVALID for an
 * unusable file
 */
export async function loadPostgresTls(options: TlsOptions, log: Log): Promise<LoadedTls | null> {
  const { listen } = options.postgres
  const tls = await loadTls(...namedFiles(options), log)
  if (tls === null && typeof listen === 'object' && !isLoopback(listen.host))
    throw new MeshError(
      'ERR_POSTGRES_UNPROTECTED',
      `PostgreSQL clients cannot be served on ${listen.host}, which other hosts can reach, without a TLS certificate`,
      {
        nextStep: 'Set postgres.tlsCert and postgres.tlsKey, or listen on 127.0.0.1.',
        details: { host: listen.host },
      },
    )
  return tls
}

/** @throws MeshError ERR_POSTGRES_UNPROTECTED, ERR_OPTION_INVALID */
export async function prepareTls(
  next: TlsOptions,
  inUse: LoadedTls | null,
  { log, apply }: { readonly log: Log; readonly apply: (tls: LoadedTls | null) => void },
): Promise<PreparedReload> {
  const tls = await loadPostgresTls(next, log)
  const [group] = namedFiles(next)
  return {
    changed: [
      ...(isDeepStrictEqual(tls?.cert, inUse?.cert) ? [] : [`${group}.tlsCert`]),
      ...(isDeepStrictEqual(tls?.key, inUse?.key) ? [] : [`${group}.tlsKey`]),
    ],
    apply: () => apply(tls),
  }
}

/** Returns the TLS files set for PostgreSQL clients, or else those of HTTP. */
function namedFiles({ http, postgres }: TlsOptions): [group: 'http' | 'postgres', files: TlsPaths] {
  const hasOwn = postgres.tlsCert !== null || postgres.tlsKey !== null
  return hasOwn ? ['postgres', postgres] : ['http', http]
}
