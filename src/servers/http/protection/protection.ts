/** Loads the token and TLS files of the HTTP server, and checks them before a port opens. */
import { type HttpToken, loadHttpTokens } from '../../access/tokens/tokens-file.ts'
import { MeshError } from '../../../base/errors.ts'
import { decodeSettings } from '../../../base/files/settings-text.ts'
import type { HttpOptions } from '../options.ts'
import type { Log } from '../../../base/log.ts'
import { isLoopback } from '../../../base/net/loopback.ts'
import { readSecretFile } from '../../listening/option-files.ts'
import { loadTls, type LoadedTls } from '../../listening/tls-files.ts'

const TOKEN_CHARACTERS_MIN = 16
const tokenCharactersMax = 4_096

export interface Protection {
  /** Token of `http.tokenFile`; null without one. */
  readonly token: string | null
  /** Named tokens with their rights. The server requires a token as soon as one exists. */
  readonly tokens?: readonly HttpToken[]
  /** True refuses clients without a token even while the node has none. */
  readonly requireToken?: boolean
  readonly tls: LoadedTls | null
}

/** False if the node's own Unix user needs no token. */
export function requiresToken({ token, tokens = [], requireToken = false }: Protection): boolean {
  return requireToken || token !== null || tokens.length > 0
}

export interface ProtectionDeps {
  readonly dataDir: string
  readonly log: Log
}

/**
 * Warns about secrets that other users can read.
 * @throws MeshError ERR_HTTP_UNPROTECTED beyond loopback without a token and TLS;
 * ERR_OPTION_INVALID for an unusable file
 */
export async function loadProtection(
  { listen, tokenFile, requireToken, tlsCert, tlsKey }: HttpOptions,
  { dataDir, log }: ProtectionDeps,
): Promise<Protection> {
  const tokens = await loadHttpTokens(dataDir)
  if (typeof listen === 'object' && !isLoopback(listen.host)) {
    const missing = Object.entries({ tokenFile, tlsCert, tlsKey })
      .filter(([key, path]) => path === null && (key !== 'tokenFile' || tokens.length === 0))
      .map(([key]) => `http.${key}`)
    if (missing.length > 0)
      throw new MeshError(
        'ERR_HTTP_UNPROTECTED',
        `HTTP cannot listen on ${listen.host}, which other hosts can reach, without ${missing.join(', ')}`,
        { details: { host: listen.host } },
      )
  }
  return {
    tokens,
    requireToken,
    token: tokenFile === null ? null : await readToken(tokenFile, log),
    tls: await loadTls('http', { tlsCert, tlsKey }, log),
  }
}

async function readToken(path: string, log: Log): Promise<string> {
  const bytes = await readSecretFile('http.tokenFile', path, log)
  const token = decodeSettings(bytes, path, 'ERR_OPTION_INVALID').trim()
  const problem =
    token.length < TOKEN_CHARACTERS_MIN
      ? `has ${token.length} characters; a token needs at least ${TOKEN_CHARACTERS_MIN}`
      : token.length > tokenCharactersMax
        ? `has more than ${tokenCharactersMax} characters`
        : /^[\x21-\x7e]+$/.test(token)
          ? null
          : 'must hold one line of ASCII letters, digits and punctuation'
  if (problem !== null)
    throw new MeshError('ERR_OPTION_INVALID', `the token file ${path} ${problem}`, {
      nextStep: 'Create a token with: (umask 077; openssl rand -hex 32 > token).',
      details: { path },
    })
  return token
}
