/** JSON files of the data folder, which are replaced atomically. */
import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { MeshError } from '../errors.ts'
import { isMissing, writeFileAtomically } from './atomic-write.ts'
import { type Fields, parseJson } from '../json-fields.ts'
import { readPrivateFile } from './private-file.ts'

export interface JsonForm<Value> {
  readonly bytesMax: number
  /** Returns null for an invalid value. */
  readonly read: (fields: Fields) => Value | null
  /** Advice on how to repair a damaged file. */
  readonly nextStep: string
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeJsonFile(path: string, value: unknown): Promise<void> {
  await writeFileAtomically(path, `${JSON.stringify(value, null, 2)}\n`, { mode: 'replace' })
}

/**
 * Returns null without the file.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or damaged
 */
export async function readJsonFile<Value>(
  path: string,
  form: JsonForm<Value>,
): Promise<Value | null> {
  let content: Buffer
  try {
    content = await readFile(path)
  } catch (error) {
    if (isMissing(error)) return null
    throw unreadable(path, error)
  }
  return parseJsonFile(path, content, form)
}

/** Works like `readJsonFile`, for the options, which are read synchronously. */
export function readJsonFileSync<Value>(path: string, form: JsonForm<Value>): Value | null {
  let content: Buffer
  try {
    content = readFileSync(path)
  } catch (error) {
    if (isMissing(error)) return null
    throw unreadable(path, error)
  }
  return parseJsonFile(path, content, form)
}

function unreadable(path: string, error: unknown): MeshError {
  return new MeshError(
    'ERR_DATA_DIR_UNUSABLE',
    `${path} cannot be read: ${(error as Error).message}.`,
    { cause: error, details: { path } },
  )
}

/**
 * Reads a file with secrets or rights. `what` names it in errors. Returns null without the file.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is damaged or readable by others
 */
export async function readPrivateJsonFile<Value>(
  path: string,
  form: JsonForm<Value> & { readonly what: string },
): Promise<Value | null> {
  const content = await readPrivateFile(path, { ...form, code: 'ERR_DATA_DIR_UNUSABLE' })
  return content === null ? null : parseJsonFile(path, content, form)
}

function parseJsonFile<Value>(
  path: string,
  content: Buffer,
  { bytesMax, read, nextStep }: JsonForm<Value>,
): Value {
  const value = content.length <= bytesMax ? parseJson(content) : null
  const result = typeof value === 'object' && value !== null ? read(value as Fields) : null
  if (result !== null) return result
  throw new MeshError('ERR_DATA_DIR_UNUSABLE', `${path} is damaged.`, {
    nextStep,
    details: { path },
  })
}

export function areTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}
