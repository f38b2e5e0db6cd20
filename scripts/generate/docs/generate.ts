// npm run generate -- docs: writes the pages that derive from the code.
import { readFile, writeFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { withConstants } from './constant-tables.ts'
import { pages } from './pages.ts'

for (const [path, render] of Object.entries(pages)) {
  await writeFile(fileURLToPath(new URL(`../../../${path}`, import.meta.url)), await render())
  process.stdout.write(`${path}\n`)
}

const protocol = fileURLToPath(new URL('../../../docs/PROTOCOL.md', import.meta.url))
await writeFile(protocol, await withConstants(await readFile(protocol, 'utf8')))
process.stdout.write('docs/PROTOCOL.md\n')
