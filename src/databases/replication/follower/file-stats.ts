/** Tells cheaply whether something other than the node has written the files of a slot. */
import { lstatSync, type Stats } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'

const FILES_A_TURN = 500

/** Leaves out the time of the last change of status, which each new hard link sets. */
export function statText({ ino, size, mtimeMs }: Stats): string {
  return `${ino} ${size} ${mtimeMs}`
}

/** Returns null unless the path is a plain file. */
export function statAt(path: string): string | null {
  try {
    const stats = lstatSync(path)
    return stats.isFile() ? statText(stats) : null
  } catch {
    return null // Whatever the reason, the file cannot be served.
  }
}

/** Lists all that is in a folder, each folder before its content. Only files have a stat. */
export async function statsIn(root: string): Promise<Map<string, string | null>> {
  const fileStats = new Map<string, string | null>()
  const folders = ['']
  for (const folder of folders) {
    const entries = await readdir(join(root, folder), { withFileTypes: true }).catch(ignoreMissing)
    for (const entry of entries ?? []) {
      const name = folder + entry.name
      fileStats.set(name, entry.isFile() ? statAt(`${root}/${name}`) : null)
      if (entry.isDirectory()) folders.push(`${name}/`)
      if (fileStats.size % FILES_A_TURN === 0) await nextTurn()
    }
  }
  return fileStats
}

/** Returns the folders that lead to these files. */
export function foldersOf(files: Iterable<string>): Set<string> {
  const folders = new Set<string>()
  for (const file of files)
    for (let name = dirname(file); name !== '.' && !folders.has(name); name = dirname(name))
      folders.add(name)
  return folders
}
