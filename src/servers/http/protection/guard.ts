/**
 * Decides which requests the server accepts. Without a token, every local user may send requests,
 * but no web page of another site: such a page could reach loopback through a name that resolves to
 * it (DNS rebinding), or send requests whose responses it cannot read.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import type { ClientRights } from '../../../query-protocol/core/client-rights.ts'
import { MeshError } from '../../../base/errors.ts'
import { isLoopback } from '../../listening/client-address.ts'
import { fileToken, findToken, type KnownToken, namedToken } from './known-tokens.ts'
import { type Protection, requiresToken } from './protection.ts'

export const SESSION_COOKIE = 'reedbase_session'
export const SESSION_MS = 12 * 3_600_000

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

export class Guard {
  #tokens: readonly KnownToken[] = []
  #isSecure = false
  #requiresToken = false
  /** Signs sessions; new in each process, so a restart ends all of them. */
  readonly #secret = randomBytes(32)
  readonly #wallMs: () => number

  constructor(protection: Protection, wallMs: () => number) {
    this.#wallMs = wallMs
    this.use(protection)
  }

  /** Replaces the tokens, which ends the sessions of removed tokens. */
  use(protection: Protection): void {
    const { token, tokens = [], tls } = protection
    this.#requiresToken = requiresToken(protection)
    this.#tokens = [...(token === null ? [] : [fileToken(token)]), ...tokens.map(namedToken)]
    this.#isSecure = tls !== null
  }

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
   * Returns the rights of the client, or null if the server requires no token. An unknown token is
   * refused even then, because it may be a revoked one.
   * @throws MeshError ERR_TOKEN
   */
  checkToken({ authorization, cookie }: IncomingHttpHeaders): ClientRights | null {
    if (!this.requiresToken) {
      if (!/^Bearer\b/i.test(authorization ?? '')) return null
      throw new MeshError('ERR_TOKEN', 'this node does not know the token', {
        nextStep:
          'Create one with rdb tokens:add, or send no Authorization header: this node has no tokens.',
      })
    }
    const known =
      authorization === undefined
        ? this.#tokenOfSession(cookieOf(cookie, SESSION_COOKIE))
        : this.find(/^Bearer +(\S+)$/i.exec(authorization)?.[1] ?? '')
    if (known !== null) return known.rights
    throw new MeshError(
      'ERR_TOKEN',
      authorization === undefined ? 'the request has no token' : 'the token is wrong',
      this.#tokens.length === 0
        ? { nextStep: 'Create a token on the node: rdb tokens:add NAME' }
        : {},
    )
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

  /**
   * Returns a Set-Cookie header for a session of 12 hours, or until the node restarts. The cookie
   * does not contain the token.
   */
  sessionCookie(token: KnownToken): string {
    const endMs = String(Math.round(this.#wallMs()) + SESSION_MS)
    return this.#cookie(`${endMs}.${this.#sign(endMs, token)}`, SESSION_MS / 1_000)
  }

  endedCookie(): string {
    return this.#cookie('', 0)
  }

  #cookie(value: string, maxAgeSeconds: number): string {
    return `${SESSION_COOKIE}=${value}; Path=/; Max-Age=${maxAgeSeconds}; HttpOnly; SameSite=Strict${this.#isSecure ? '; Secure' : ''}`
  }

  #sign(endMs: string, { digest }: KnownToken): string {
    return createHmac('sha256', this.#secret).update(endMs).update(digest).digest('hex')
  }

  #tokenOfSession(value: string | null): KnownToken | null {
    const [, endMs, signature] = /^(\d{1,16})\.([0-9a-f]{64})$/.exec(value ?? '') ?? []
    if (endMs === undefined || signature === undefined || Number(endMs) <= this.#wallMs())
      return null
    const isSigner = (token: KnownToken): boolean =>
      timingSafeEqual(Buffer.from(signature), Buffer.from(this.#sign(endMs, token)))
    return this.#tokens.find(isSigner) ?? null
  }
}

function cookieOf(header: string | undefined, name: string): string | null {
  for (const pair of header?.split(';') ?? []) {
    const at = pair.indexOf('=')
    if (pair.slice(0, at).trim() === name) return pair.slice(at + 1).trim()
  }
  return null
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
