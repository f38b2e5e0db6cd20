/** Makes the settings of a restored node name its files at their new place. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { writeFileAtomically } from '../../base/files/atomic-write.ts'
import { yaml } from '../../base/files/yaml.ts'
import { readStartFile, writeStartFile } from '../restarts/start-file.ts'
import type { Manifest } from './archive.ts'
import { decodeStoredSettings } from '../config/retired/wide-text.ts'

/** Changes the configuration file and `start.json` in `staging`, whose files go to `dataDir`. */
export async function movePaths(
  staging: string,
  dataDir: string,
  { origins = {}, outsideDatabases = {}, configFile = null }: Manifest,
): Promise<void> {
  const outside = new Set(Object.keys(outsideDatabases))
  const names = new Map(
    Object.entries(origins).filter(
      ([path, name]) => !outside.has(path) || existsSync(join(staging, name)),
    ),
  )
  const moved = (path: string, base: string): string => {
    const name = names.get(resolve(base, path))
    return name === undefined || join(dataDir, name) === resolve(base, path)
      ? path
      : join(dataDir, name)
  }
  if (configFile !== null) {
    const path = join(staging, configFile)
    const document = yaml().parseDocument(decodeStoredSettings(await readFile(path)))
    const scalars: Array<{ value: unknown }> = []
    yaml().visit(document, {
      Scalar: (_key, scalar) => {
        scalars.push(scalar)
      },
    })
    const base = dirname([...names].find(([, name]) => name === configFile)?.[0] ?? path)
    let isChanged = false
    for (const scalar of scalars) {
      // A relative path starts from the configuration file, and so moves with the data folder.
      const { value } = scalar
      if (typeof value === 'string' && (isAbsolute(value) || outside.has(resolve(base, value))))
        scalar.value = moved(value, base)
      isChanged ||= scalar.value !== value
    }
    if (isChanged && document.errors.length === 0)
      await writeFileAtomically(path, document.toString({ lineWidth: 0 }), { mode: 'replace' })
  }
  const start = names.size === 0 ? null : await readStartFile(staging)
  if (start === null) return
  // Paths stand between the other parts of `--db=shop=./shop.duckdb,role=primary`.
  const inText = (text: string): string =>
    text.replace(/[^=,;]+/g, (part) => (/[./]/.test(part) ? moved(part, start.cwd) : part))
  const env = Object.entries(start.env).map(([name, value]) => [name, inText(value)] as const)
  const next = { ...start, args: start.args.map(inText), env: Object.fromEntries(env) }
  if (JSON.stringify(next) !== JSON.stringify(start)) await writeStartFile(staging, next)
}
