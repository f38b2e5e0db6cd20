/**
 * Everything that a node puts into its data folder, and whether a backup keeps it. Tests hold this
 * table to docs/DATA-FOLDER.md, and to the folder of a node that has used its features.
 */

/**
 * - `state`: a backup keeps it, as of one moment.
 * - `history`: a backup keeps it, unless told otherwise.
 * - `recreated`: the node makes it again, or does not need it.
 * - `database`: the user's data. A backup keeps the DuckDB files, unless told otherwise, and
 *   names the rest. A restore moves aside only what it replaces.
 */
export type FileClass = 'state' | 'history' | 'recreated' | 'database'

export const UNFINISHED_RESTORE_FILE = 'restore.unfinished'
export const DATABASES_FOLDER = 'databases'
/** The folder of a backup for the primaries whose files lie outside the data folder. */
export const OUTSIDE_FOLDER = `${DATABASES_FOLDER}/restored`
export const ACCESS_FILES = ['users.json', 'http-tokens.json', 'peers.json'] as const

/** `*` stands for any part of a name, and a final `/` for a folder with all that is in it. */
export const FOLDER_CONTENTS: Readonly<Record<string, FileClass>> = {
  'identity.key': 'state',
  keyring: 'state',
  'peers.json': 'state',
  'http-tokens.json': 'state',
  'users.json': 'state',
  '*.required': 'state',
  'members.json': 'state',
  'member-records.json': 'state',
  'joined.json': 'state',
  'mesh-settings.json': 'state',
  'primaries.json': 'state',
  'coordination/group.json': 'state',
  'coordination/log': 'state',
  'coordination/log.restored': 'state',
  'reedbase.yaml': 'state',
  'start.json': 'state',
  'registered.json': 'state',
  'fencing.json': 'state',
  'incidents.json': 'state',
  'latency.csv': 'history',
  'load.csv': 'history',
  'metrics/p2p.csv': 'history',
  'history/': 'history',
  'cost.json': 'history',
  'slow-queries*.jsonl': 'history',
  [`${DATABASES_FOLDER}/`]: 'database',
  'copies/*/source.json': 'state',
  'copies/*/handover.json': 'state',
  'copies/*/second-primary.json': 'state',
  'copies/*/archive*.json': 'state',
  'copies/*/primary/': 'database',
  'copies/*/unmerged/': 'database',
  'copies/*/checkpoint.json': 'recreated',
  'copies/*/synced.log': 'recreated',
  'copies/*/*/': 'recreated',
  'identity-in-use.json': 'recreated',
  'addresses.json': 'recreated',
  'pauses.json': 'recreated',
  'nodes.csv': 'recreated',
  '.gitignore': 'recreated',
  'coordination/log.damaged': 'recreated',
  'node.json': 'recreated',
  'owner-secret': 'recreated',
  'node.json.spare': 'recreated',
  'restarting.json': 'recreated',
  'node.log': 'recreated',
  'node.log.1': 'recreated',
  'node.sock': 'recreated',
  'e*.sock': 'recreated',
  'lock.*': 'recreated',
  'builds/': 'recreated',
  'spill/': 'recreated',
  'table-cache/': 'recreated',
  '*.tmp': 'recreated',
  [UNFINISHED_RESTORE_FILE]: 'recreated',
  'replaced-*/': 'recreated',
}

const patterns = Object.entries(FOLDER_CONTENTS).map(([pattern, fileClass]) => {
  const form = pattern.replaceAll('.', '\\.').replaceAll('*', '[^/]*').replace(/\/$/, '(?:/.*)?')
  return { form: new RegExp(`^${form}$`), fileClass }
})

/**
 * Returns null for a file that is not the node's.
 * @param name path within the data folder, with forward slashes
 */
export function classOf(name: string): FileClass | null {
  // Unfinished writes lie beside their file, in any folder.
  if (name.endsWith('.tmp')) return 'recreated'
  return patterns.find(({ form }) => form.test(name))?.fileClass ?? null
}

/** Whether the table names files within this folder. */
export function hasListedFiles(folder: string): boolean {
  const listed = folder.replace(/^copies\/[^/]+/, 'copies/*')
  return Object.keys(FOLDER_CONTENTS).some((pattern) => pattern.startsWith(`${listed}/`))
}
