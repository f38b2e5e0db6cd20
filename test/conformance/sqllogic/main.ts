/** `npm run lab -- sqllogic`: docs/LAB.md describes the method. */
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { inspect, parseArgs } from 'node:util'
import { DuckDBInstance } from '@duckdb/node-api'
import { RELEASED_BEHAVIOUR } from '../../../src/engines/duckdb/instance.ts'
import type * as Library from '../../../src/index.ts'
import { compareFile, type Verdict } from './compare.ts'
import { readRecords } from './records.ts'

const usage = `npm run lab -- sqllogic FOLDER [flags]

Runs the .test files under FOLDER through a node and in plain DuckDB, and prints what differs.

  --every N        run every Nth file (default 1)
  --from N         begin with the file of this index (default 0)
  --records N      run the first N records of each file (default 60)
  --only PATTERN   run the files whose path matches this regular expression
  --checkout PATH  test the built library of another checkout
`
/** A node keeps 32 databases open. */
const FILES_PER_NODE = 30

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    every: { type: 'string', default: '1' },
    from: { type: 'string', default: '0' },
    records: { type: 'string', default: '60' },
    only: { type: 'string', default: '' },
    checkout: { type: 'string', default: join(import.meta.dirname, '../../..') },
    help: { type: 'boolean', default: false },
  },
})
const [corpus = ''] = positionals
if (flags.help || corpus === '') {
  process.stdout.write(usage)
  process.exit(flags.help ? 0 : 2)
}

// The library's readers get times in UTC, and DuckDB's binding writes them in the local zone.
process.env['TZ'] = 'UTC'
const entry = pathToFileURL(resolve(flags.checkout, 'dist/index.js')).href
const { createNode } = (await import(entry)) as typeof Library
const files = (await readdir(corpus, { recursive: true }))
  .filter((file) => file.endsWith('.test') && new RegExp(flags.only).test(file))
  .sort()
  .slice(Number(flags.from))
  .filter((_, index) => index % Number(flags.every) === 0)
const root = await mkdtemp(join(tmpdir(), 'reedbase-sqllogic-'))
const empty = join(root, 'empty.duckdb')
const counts = new Map<string, number>()

/** Has the settings that change answers at a node. One thread keeps the order of rows. */
async function openPlain(path: string): Promise<DuckDBInstance> {
  const settings = Object.entries(RELEASED_BEHAVIOUR).map(([name, value]) => [name, String(value)])
  return await DuckDBInstance.create(path, {
    ...(Object.fromEntries(settings) as Record<string, string>),
    threads: '1',
    memory_limit: '1GB',
    autoinstall_known_extensions: 'false',
    autoload_known_extensions: 'false',
    allow_persistent_secrets: 'false',
    enable_external_access: 'false',
  })
}

function report(file: string, { kind, line, sql, plain, library }: Verdict): void {
  counts.set(kind, (counts.get(kind) ?? 0) + 1)
  if (!kind.startsWith('differs')) return
  const short = (value: unknown): string =>
    inspect(value, { depth: 6, breakLength: Infinity, compact: true }).slice(0, 300)
  print(`${file}:${line}: ${kind}\n  ${short(sql)}`)
  print(`  DuckDB: ${short(plain)}\n  node:   ${short(library)}`)
}

async function runFiles(batch: readonly string[]): Promise<void> {
  const folder = await mkdtemp(join(root, 'node-'))
  const pathOf = (side: string, index: number): string => join(folder, side, `db${index}.duckdb`)
  const databases: Record<string, Library.DatabaseSettings> = {}
  for (const side of ['plain', 'served']) await mkdir(join(folder, side))
  for (const index of batch.keys()) {
    for (const side of ['plain', 'served']) await copyFile(empty, pathOf(side, index))
    const path = pathOf('served', index)
    databases[`db${index}`] = { path, role: 'primary', threads: 1, memory: '1GB' }
  }
  const node = await createNode({ dataDir: join(folder, 'data'), listen: '127.0.0.1:0', databases })
  try {
    for (const [index, file] of batch.entries()) {
      const records = readRecords(await readFile(join(corpus, file), 'utf8'))
      const instance = await openPlain(pathOf('plain', index))
      const first = records.slice(0, Number(flags.records))
      for await (const verdict of compareFile(first, instance, node, `db${index}`))
        report(file, verdict)
      instance.closeSync()
    }
  } finally {
    await node.stop('the files have run')
    await rm(folder, { recursive: true })
  }
}

try {
  ;(await DuckDBInstance.create(empty, { storage_compatibility_version: 'latest' })).closeSync()
  for (let at = 0; at < files.length; at += FILES_PER_NODE) {
    await runFiles(files.slice(at, at + FILES_PER_NODE))
    const total = [...counts.values()].reduce((sum, count) => sum + count, 0)
    const done = Math.min(at + FILES_PER_NODE, files.length)
    process.stderr.write(`${total} statements in ${done} of ${files.length} files\n`)
  }
} finally {
  await rm(root, { recursive: true })
}
for (const kind of [...counts.keys()].sort())
  print(`${String(counts.get(kind)).padStart(7)} ${kind}`)
process.exitCode = [...counts.keys()].some((kind) => kind.startsWith('differs')) ? 1 : 0
