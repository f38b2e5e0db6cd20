// Puts the dashboard's page into dist, as the browser loads it: its modules without types,
// everything else as it is.
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

const from = fileURLToPath(new URL('../../src/monitoring/dashboard/page/', import.meta.url))
const to = fileURLToPath(new URL('../../dist/monitoring/dashboard/page/', import.meta.url))
/** `npm run types` checks them, as a program of their own: only they know a document. */
const compilerOptions = {
  target: ts.ScriptTarget.ES2023,
  module: ts.ModuleKind.ES2022,
  verbatimModuleSyntax: true,
  rewriteRelativeImportExtensions: true,
}

// Remove the outdated bundle of an earlier build; bundle.mjs creates another one.
await rm(new URL('../../dist/bundle/', import.meta.url), { recursive: true, force: true })
await mkdir(to, { recursive: true })
for (const entry of await readdir(from, { recursive: true, withFileTypes: true })) {
  const name = relative(from, join(entry.parentPath, entry.name))
  if (entry.isDirectory()) await mkdir(join(to, name), { recursive: true })
  else if (name === 'tsconfig.json') continue
  else if (!name.endsWith('.ts')) await cp(join(from, name), join(to, name))
  else
    await writeFile(
      join(to, name.replace(/\.ts$/, '.js')),
      ts.transpileModule(await readFile(join(from, name), 'utf8'), {
        compilerOptions,
        fileName: name,
      }).outputText,
    )
}
