/** Replaces the tokens and certificate of the running server. Connections stay open. */
import { isDeepStrictEqual } from 'node:util'
import { HTTP_TOKENS_FILE } from '../../access/tokens/tokens-file.ts'
import type { HttpOptions } from '../options.ts'
import type { PreparedReload } from '../../../base/options/reload.ts'
import { loadProtection, type Protection, type ProtectionDeps } from './protection.ts'

export const RELOADED_PROTECTION = [
  'http.tokenFile',
  'http.requireToken',
  'http.tlsCert',
  'http.tlsKey',
] as const

export class ProtectionReload {
  #inUse: Protection
  readonly #deps: ProtectionDeps
  readonly #apply: (next: Protection) => void

  constructor(inUse: Protection, deps: ProtectionDeps, apply: (next: Protection) => void) {
    this.#inUse = inUse
    this.#deps = deps
    this.#apply = apply
  }

  get inUse(): Protection {
    return this.#inUse
  }

  /**
   * Reads and checks the files that the options name.
   * @throws MeshError ERR_HTTP_UNPROTECTED, ERR_OPTION_INVALID
   */
  async prepare(options: HttpOptions): Promise<PreparedReload> {
    const inUse = this.#inUse
    const loaded = await loadProtection(options, this.#deps)
    // A port speaks either HTTP or HTTPS until the node restarts.
    const isSwitched = (loaded.tls === null) !== (inUse.tls === null)
    const next = isSwitched ? { ...loaded, tls: inUse.tls } : loaded
    return {
      changed: [
        ...(next.token === inUse.token ? [] : ['http.tokenFile']),
        ...(next.requireToken === inUse.requireToken ? [] : ['http.requireToken']),
        ...(isDeepStrictEqual(next.tokens, inUse.tokens) ? [] : [HTTP_TOKENS_FILE]),
        ...(isDeepStrictEqual(next.tls?.cert, inUse.tls?.cert) ? [] : ['http.tlsCert']),
        ...(isDeepStrictEqual(next.tls?.key, inUse.tls?.key) ? [] : ['http.tlsKey']),
      ],
      needsRestart: isSwitched ? ['http.tlsCert', 'http.tlsKey'] : [],
      apply: () => {
        this.#inUse = next
        this.#apply(next)
      },
    }
  }
}
