/**
 * `http-tokens.json` lists the named tokens of HTTP clients with their rights. It holds only
 * digests: a token is 32 random bytes, so it cannot be recovered from its digest.
 */
import { join } from 'node:path'
import type { Allowed } from '../../../base/core/allowed.ts'
import { databaseNameForm, labelForm } from '../../../base/name-forms.ts'
import { areTexts, parseJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import { readPrivateFile } from '../../../base/files/private-file.ts'

export const HTTP_TOKENS_FILE = 'http-tokens.json'
export const HTTP_TOKENS_MAX = 100
const databasesMax = 256

export interface HttpToken {
  readonly name: string
  /** SHA-256 of the token, in hex. */
  readonly digest: string
  readonly databases: Allowed
  readonly writes: boolean
  readonly createdWallMs: number
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is damaged or readable by others */
export async function loadHttpTokens(folderPath: string): Promise<readonly HttpToken[]> {
  const path = join(folderPath, HTTP_TOKENS_FILE)
  const bytes = await readPrivateFile(path, {
    code: 'ERR_DATA_DIR_UNUSABLE',
    what: 'The file of HTTP tokens',
  })
  if (bytes === null) return []
  return parseJsonFile(path, bytes, {
    bytesMax: Infinity,
    read: ({ tokens }) =>
      Array.isArray(tokens) && tokens.length <= HTTP_TOKENS_MAX && tokens.every(isToken)
        ? tokens
        : null,
    nextStep: 'Restore it, or delete it and create the tokens again with rdb tokens:add.',
  })
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function saveHttpTokens(
  folderPath: string,
  tokens: readonly HttpToken[],
): Promise<void> {
  await writeJsonFile(join(folderPath, HTTP_TOKENS_FILE), { tokens })
}

function isToken(value: unknown): value is HttpToken {
  if (typeof value !== 'object' || value === null) return false
  const { name, digest, databases, writes, createdWallMs } = value as Record<string, unknown>
  return (
    typeof name === 'string' &&
    labelForm.test(name) &&
    typeof digest === 'string' &&
    /^[0-9a-f]{64}$/.test(digest) &&
    (databases === 'all' || isDatabaseList(databases)) &&
    typeof writes === 'boolean' &&
    typeof createdWallMs === 'number'
  )
}

function isDatabaseList(value: unknown): boolean {
  return (
    areTexts(value) &&
    value.length <= databasesMax &&
    value.every((name) => databaseNameForm.test(name))
  )
}
