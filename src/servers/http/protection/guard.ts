/**
 * Decides which requests the server accepts. While the node has no token, its own Unix user needs
 * none. Pages of other sites run as that user too, and are refused: such a page could reach
 * loopback through a name that resolves to it (DNS rebinding), or send requests whose responses it
 * cannot read.
 */
import type { IncomingHttpHeaders } from 'node:http'
import { isIP, type Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import type { ClientRights } from '../../../query-protocol/core/client-rights.ts'
import { MeshError } from '../../../base/errors.ts'
import { isLoopback } from '../../../base/net/loopback.ts'
import { fileToken, findToken, type KnownToken, namedToken, ownerToken } from './known-tokens.ts'
import { type Protection, requiresToken } from './protection.ts'
import type { Sessions } from './sessions.ts'

/** Headers sent with every response, errors included. */
export const SECURITY_HEADERS = {
  'content-security-policy':
    "default-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; object-src 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'x-frame-options': 'DENY',
  'cross-origin-resource-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
} as const

/** How the node's own Unix user is recognized. */
export interface Owner {
  readonly isOwnUser: (socket: Socket) => Promise<boolean>
  /** Null if the system names the users of connections. */
  readonly secret: string | null
}

export class Guard {
  #tokens: readonly KnownToken[] = []
  #requiresToken = false
  readonly #sessions: Pick<Sessions, 'tokenOf'>
  readonly #owner: Owner

  constructor(protection: Protection, sessions: Pick<Sessions, 'tokenOf'>, owner: Owner) {
    this.#sessions = sessions
    this.#owner = owner
    this.use(protection)
  }

  /** Replaces the tokens, which ends the sessions of removed tokens. */
  use(protection: Protection): void {
    const { token, tokens = [] } = protection
    this.#requiresToken = requiresToken(protection)
    const secret = this.#requiresToken ? null : this.#owner.secret
    this.#tokens = [
      ...(secret === null ? [] : [ownerToken(secret)]),
      ...(token === null ? [] : [fileToken(token)]),
      ...tokens.map(namedToken),
    ]
  }

  /** Whether even the node's own user needs a token. */
  get requiresToken(): boolean {
    return this.#requiresToken
  }

  /**
   * Checks the Host header of a server without a token. A server with a token accepts any name: it
   * may be a proxy's, and a page of another site has neither token nor cookie.
   * @throws MeshError ERR_CROSS_SITE
   */
  checkHost({ host }: IncomingHttpHeaders): void {
    // HTTP/1.0 needs no Host header, and browsers don't use it.
    if (this.requiresToken || host === undefined) return
    if (!isLoopbackName(host))
      throw new MeshError(
        'ERR_CROSS_SITE',
        `the request has the Host header ${JSON.stringify(host.slice(0, 300))}; without a token this node accepts only loopback names`,
      )
  }

  /**
   * Refuses requests that pages of other sites send.
   * @throws MeshError ERR_CROSS_SITE
   */
  checkOrigin({ host, origin, 'sec-fetch-site': site }: IncomingHttpHeaders): void {
    // Prefer Sec-Fetch-Site: behind a proxy, Host differs from the page's. Older browsers send only
    // Origin.
    const isForeign =
      site === undefined
        ? origin !== undefined && hostOf(origin) !== host
        : site !== 'same-origin' && site !== 'none'
    if (isForeign)
      throw new MeshError(
        'ERR_CROSS_SITE',
        `a page of another site sent the request${origin === undefined ? '' : `, ${JSON.stringify(String(origin).slice(0, 300))}`}`,
      )
  }

  /**
   * Returns the rights of the request's token or session. Null means that it has neither, and may
   * still pass `checkUser`. An unknown token is always refused, because it may be a revoked one.
   * @throws MeshError ERR_TOKEN
   */
  checkToken({ authorization, cookie }: IncomingHttpHeaders): ClientRights | null {
    // A proxy may pass on a login of its own.
    const hasToken = this.requiresToken
      ? authorization !== undefined
      : /^Bearer\b/i.test(authorization ?? '')
    const known = hasToken
      ? this.find(/^Bearer +(\S+)$/i.exec(authorization ?? '')?.[1] ?? '')
      : this.#sessions.tokenOf(cookie, this.#tokens)
    if (known !== null) return known.rights
    if (hasToken) throw this.refusal('the token is wrong')
    if (this.requiresToken) throw this.refusal('the request has no token')
    return null
  }

  /** Admits a request without a token only from the node's own user. @throws MeshError ERR_TOKEN */
  async checkUser(socket: Socket): Promise<void> {
    if (await this.#owner.isOwnUser(socket)) return
    throw this.refusal(
      "the request has no token, and is not known to come from the node's Unix user",
    )
  }

  refusal(message: string): MeshError {
    if (this.requiresToken || this.#owner.secret === null)
      return new MeshError('ERR_TOKEN', message)
    return new MeshError('ERR_TOKEN', message, {
      nextStep:
        'Use the secret that rdb start has printed, which is in the file owner-secret of the data folder, or create a token with rdb tokens:add NAME. Send it as Authorization: Bearer TOKEN.',
    })
  }

  /** Whether a request that was admitted earlier would get the same rights now. */
  stillGrants(headers: IncomingHttpHeaders, rights: ClientRights | null): boolean {
    try {
      return isDeepStrictEqual(this.checkToken(headers), rights)
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_TOKEN') return false
      throw error
    }
  }

  find(token: string): KnownToken | null {
    return findToken(this.#tokens, token)
  }
}

function hostOf(origin: string): string | null {
  return URL.canParse(origin) ? new URL(origin).host : null
}

function isLoopbackName(host: string): boolean {
  // The URL class would accept 0x7f.1 and similar forms as addresses.
  const name = /^(?:\[([^\]]*)\]|([^:]*))(?::\d{1,5})?$/.exec(host)
  const [, bracketed, bare] = name ?? []
  if (bracketed !== undefined) return isIP(bracketed) === 6 && isLoopback(bracketed)
  const lower = (bare ?? '').toLowerCase().replace(/\.$/, '')
  return (
    lower === 'localhost' ||
    lower.endsWith('.localhost') ||
    (isIP(lower) === 4 && isLoopback(lower))
  )
}
