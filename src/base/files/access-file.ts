/**
 * Files that restrict access: users, tokens and peer lists. A node without such a file admits
 * everybody, so an empty marker beside it, such as `users.required`, turns its loss into an error.
 */
import { existsSync } from 'node:fs'
import { MeshError } from '../errors.ts'
import { writeFileAtomically } from './atomic-write.ts'
import { type JsonForm, readPrivateJsonFile, writeJsonFile } from './json-file.ts'

function markerOf(path: string): string {
  return path.replace(/\.json$/, '.required')
}

/**
 * Returns null if the node never had the file.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is lost, damaged or readable by others
 */
export async function readAccessFile<Value>(
  path: string,
  form: JsonForm<Value> & { readonly what: string },
): Promise<Value | null> {
  // Look for the marker first, because a writer creates it after the file.
  const isRequired = existsSync(markerOf(path))
  const value = await readPrivateJsonFile(path, form)
  if (value === null && isRequired) throw lost(path)
  return value
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeAccessFile(path: string, value: unknown): Promise<void> {
  await writeJsonFile(path, value)
  await markRequired(path)
}

/** Writes the marker, if the file exists. @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function markRequired(path: string): Promise<void> {
  if (existsSync(path) && !existsSync(markerOf(path)))
    await writeFileAtomically(markerOf(path), '', { mode: 'replace' })
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the node had the file, and it is gone */
export function checkNotLost(path: string): void {
  if (existsSync(markerOf(path)) && !existsSync(path)) throw lost(path)
}

function lost(path: string): MeshError {
  return new MeshError(
    'ERR_DATA_DIR_UNUSABLE',
    `${path} is missing. Without it, the node would admit those whom the file kept out.`,
    {
      nextStep: `Put the file back from a backup. To go on without it, delete ${markerOf(path)}.`,
      details: { path },
    },
  )
}
