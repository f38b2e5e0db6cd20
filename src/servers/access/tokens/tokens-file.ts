/**
 * `http-tokens.json` lists the named tokens of HTTP clients with their rights. It holds only
 * digests: a token is 32 random bytes, so it cannot be recovered from its digest.
 */
import { join } from 'node:path'
import type { Allowed } from '../../../base/core/allowed.ts'
import { isLabel, isDatabaseName } from '../../../base/name-forms.ts'
import { readAccessFile, writeAccessFile } from '../../../base/files/access-file.ts'
import { fieldsOf, isListOf } from '../../../base/json-fields.ts'

export const HTTP_TOKENS_FILE = 'http-tokens.json'
export const HTTP_TOKENS_MAX = 100
const databasesMax = 256

export interface HttpToken {
  readonly name: string
  /** SHA-256 of the token, in hex. */
  readonly digest: string
  readonly databases: Allowed
  readonly writes: boolean
  /** True allows reading the statements of all clients. */
  readonly monitors: boolean
  readonly createdWallMs: number
}

type StoredToken = Omit<HttpToken, 'monitors'> & { readonly monitors?: boolean }

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is damaged or readable by others */
export async function loadHttpTokens(folderPath: string): Promise<readonly HttpToken[]> {
  const stored = await readAccessFile(join(folderPath, HTTP_TOKENS_FILE), {
    what: 'The file of HTTP tokens',
    bytesMax: 64 << 10,
    read: ({ tokens }) => (isListOf(tokens, isToken, HTTP_TOKENS_MAX) ? tokens : null),
    nextStep:
      'Restore it, or delete it and http-tokens.required, and create the tokens again with rdb tokens:add.',
  })
  return stored?.map(withMonitoring) ?? []
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function saveHttpTokens(
  folderPath: string,
  tokens: readonly HttpToken[],
): Promise<void> {
  await writeAccessFile(join(folderPath, HTTP_TOKENS_FILE), { tokens })
}

/** A token from before 0.3.0 may monitor if it has no limits, and so is an operator's. */
function withMonitoring(token: StoredToken): HttpToken {
  return { ...token, monitors: token.monitors ?? (token.writes && token.databases === 'all') }
}

function isToken(value: unknown): value is StoredToken {
  const { name, digest, databases, writes, monitors = false, createdWallMs } = fieldsOf(value)
  return (
    isLabel(name) &&
    typeof digest === 'string' &&
    /^[0-9a-f]{64}$/.test(digest) &&
    (databases === 'all' || isListOf(databases, isDatabaseName, databasesMax)) &&
    typeof writes === 'boolean' &&
    typeof monitors === 'boolean' &&
    typeof createdWallMs === 'number'
  )
}
