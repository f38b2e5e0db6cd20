/**
 * `registered.json`: the databases, and settings of databases, that commands have saved in the
 * configuration file. `--db` hides the other databases of that file, but not these. It holds only
 * names, so the configuration file stays the one place for their values.
 */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { writeFileAtomically } from '../../base/files/atomic-write.ts'
import { areTexts, readJsonFileSync } from '../../base/files/json-file.ts'
import type { Fields } from '../../base/json-fields.ts'
import { withAbsolutePaths } from '../../databases/options.ts'
import type { SourcedValue } from './sources.ts'

const fileName = 'registered.json'

export interface Registered {
  readonly databases: readonly string[]
  /** Settings of databases that `--db` gives, such as `sales.cpuThreshold`. */
  readonly settings: readonly string[]
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or damaged */
export function readRegistered(folderPath: string): Registered {
  const registered = readJsonFileSync(join(folderPath, fileName), {
    bytesMax: 1 << 20,
    read: ({ databases, settings }) =>
      areTexts(databases) && areTexts(settings) ? { databases, settings } : null,
    nextStep: 'Remove it, and register the databases again that --db does not name.',
  })
  return registered ?? { databases: [], settings: [] }
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function addRegistered(
  folderPath: string,
  { databases = [], settings = [] }: Partial<Registered>,
): Promise<void> {
  await change(folderPath, (before) => ({
    databases: [...new Set([...before.databases, ...databases])],
    settings: [...new Set([...before.settings, ...settings])],
  }))
}

/** Removes a database and its settings. @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function removeRegistered(folderPath: string, name: string): Promise<void> {
  await change(folderPath, ({ databases, settings }) => ({
    databases: databases.filter((database) => database !== name),
    settings: settings.filter((setting) => !setting.startsWith(`${name}.`)),
  }))
}

async function change(folderPath: string, edit: (before: Registered) => Registered): Promise<void> {
  const before = readRegistered(folderPath)
  const after = edit(before)
  if (JSON.stringify(after) === JSON.stringify(before)) return
  // Root may register a database for a stopped service, whose user has to read the file.
  const { uid, gid } = await stat(folderPath)
  await writeFileAtomically(join(folderPath, fileName), `${JSON.stringify(after, null, 2)}\n`, {
    mode: 'replace',
    ...(process.getuid?.() === 0 && uid !== 0 ? { owner: { uid, gid } } : {}),
  })
}

/**
 * Adds what commands have saved to the databases of a flag or variable. The flag wins where both
 * name the same database or setting.
 */
export function withRegistered(
  flagged: SourcedValue,
  inFile: SourcedValue,
  { databases, settings }: Registered,
): SourcedValue {
  const [given, saved] = [flagged.value as readonly Fields[], resolvedDatabases(inFile)]
  const completed = given.map((database) => {
    const name = String(database['name'])
    const entry = Object.entries(saved.find((other) => other['name'] === name) ?? {})
    const changed = entry.filter(([key]) => settings.includes(`${name}.${key}`))
    return { ...Object.fromEntries(changed), ...database }
  })
  const added = saved
    .filter(({ name }) => databases.includes(String(name)))
    .filter(({ name }) => !given.some((database) => database['name'] === name))
  const source = added.length === 0 ? flagged.source : `${flagged.source} or ${inFile.source}`
  return { ...flagged, source, value: [...completed, ...added] }
}

/** Returns the names of the file's databases that are not in use as the file has them. */
export function hiddenDatabases(inUse: SourcedValue, inFile: SourcedValue): string[] {
  const textOf = (value: unknown): unknown =>
    typeof value === 'string' ? value : JSON.stringify(value)
  const databases = resolvedDatabases(inUse)
  return resolvedDatabases(inFile)
    .filter((saved) => {
      const used = databases.find(({ name }) => name === saved['name'])
      return Object.keys(saved).some((key) => textOf(saved[key]) !== textOf(used?.[key]))
    })
    .map(({ name }) => String(name))
}

function resolvedDatabases({ value, folder }: SourcedValue): Fields[] {
  return (value as readonly Fields[]).map((database) => withAbsolutePaths(database, folder))
}
