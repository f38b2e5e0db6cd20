/** Sessions of browsers. They last 12 hours, or until a sign-out, or until the node restarts. */
import { randomBytes } from 'node:crypto'
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { digestOf, type KnownToken } from './known-tokens.ts'

export const SESSION_MS = 12 * 3_600_000
/** Beyond this number, a new session ends the oldest. */
const SESSIONS_MAX = 10_000

interface SessionsDeps {
  readonly peerId: string
  /** Whether the server speaks HTTPS. */
  readonly isSecure: boolean
  readonly clock: Pick<Clock, 'wallMs'>
}

export class Sessions {
  readonly #deps: SessionsDeps
  /** Cookies know no ports, so each node of a host needs a name of its own. */
  readonly #name: string
  /** By the digest of the cookie's value, so that the time of a look-up tells nothing. */
  readonly #open = new RecentMap<string, { tokenDigest: Buffer; endMs: number }>(SESSIONS_MAX)

  constructor(deps: SessionsDeps) {
    this.#deps = deps
    this.#name = `reedbase_session_${deps.peerId.slice(-8)}`
  }

  /** Returns the Set-Cookie header of a new session. The cookie does not contain the token. */
  open({ digest: tokenDigest }: KnownToken): string {
    const value = randomBytes(32).toString('hex')
    this.#open.set(keyOf(value), { tokenDigest, endMs: this.#deps.clock.wallMs() + SESSION_MS })
    return this.#cookie(value, SESSION_MS / 1_000)
  }

  /** Ends the session of a Cookie header, and returns the Set-Cookie header that removes it. */
  end(cookies: string | undefined): string {
    this.#open.delete(keyOf(this.#valueIn(cookies)))
    return this.#cookie('', 0)
  }

  /** Returns the token that opened the session of a Cookie header, if it is among `tokens`. */
  tokenOf(cookies: string | undefined, tokens: readonly KnownToken[]): KnownToken | null {
    const session =
      cookies === undefined ? undefined : this.#open.get(keyOf(this.#valueIn(cookies)))
    if (session === undefined || session.endMs <= this.#deps.clock.wallMs()) return null
    return tokens.find(({ digest }) => digest.equals(session.tokenDigest)) ?? null
  }

  #valueIn(cookies = ''): string {
    const pairs = cookies.split(';').map((pair) => pair.split('=').map((part) => part.trim()))
    return pairs.find(([name]) => name === this.#name)?.[1] ?? ''
  }

  #cookie(value: string, maxAgeSeconds: number): string {
    return `${this.#name}=${value}; Path=/; Max-Age=${maxAgeSeconds}; HttpOnly; SameSite=Strict${this.#deps.isSecure ? '; Secure' : ''}`
  }
}

function keyOf(value: string): string {
  return digestOf(value).toString('hex')
}
