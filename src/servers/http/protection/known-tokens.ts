/** The tokens that the server accepts, with the rights of each. */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { HttpToken } from '../../access/tokens/tokens-file.ts'
import type { ClientRights } from '../../../query-protocol/core/client-rights.ts'

export interface KnownToken {
  /** SHA-256 of the token. */
  readonly digest: Buffer
  readonly rights: ClientRights
}

/** The token of `http.tokenFile` has all rights. No named token can be called `token file`. */
export function fileToken(token: string): KnownToken {
  return {
    digest: digestOf(token),
    rights: {
      client: 'token file',
      credential: 'token',
      databases: 'all',
      writes: true,
      monitors: true,
    },
  }
}

/** The owner's secret has all rights too. */
export function ownerToken(secret: string): KnownToken {
  const { digest, rights } = fileToken(secret)
  return { digest, rights: { ...rights, client: 'owner secret' } }
}

export function namedToken({ name, digest, databases, writes, monitors }: HttpToken): KnownToken {
  return {
    digest: Buffer.from(digest, 'hex'),
    rights: { client: name, credential: 'token', databases, writes, monitors },
  }
}

/** Takes the same time for every wrong token, whatever its length. */
export function findToken(tokens: readonly KnownToken[], given: string): KnownToken | null {
  const wanted = digestOf(given)
  let found: KnownToken | null = null
  for (const token of tokens) if (timingSafeEqual(wanted, token.digest)) found = token
  return found
}

export function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
