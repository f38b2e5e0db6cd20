// Joins the command line program, the node and their libraries into a few files in dist/bundle.
// From 1,500 separate files, a node takes twice as long to start and 25 MB more memory: for
// comments, for the records of each module, and for garbage from loading.
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { CHILD_PROGRAMS, UNBUNDLED_PACKAGES } from '../../dist/base/builds/build-files.js'

const dist = fileURLToPath(new URL('../../dist/', import.meta.url))
const out = join(dist, 'bundle')

/** Lets the bundled modules of this project find the files next to their sources. */
const ownPlaces = {
  name: 'own-places',
  transform(code, id) {
    if (!id.startsWith(dist) || !code.includes('import.meta.url')) return null
    const place = relative(out, id).split(sep).join('/')
    return code.replaceAll('import.meta.url', `new URL('${place}', import.meta.url).href`)
  },
}

/**
 * Leaves out what Fastify loads for schemas of routes and for simulated requests, since the node
 * uses neither: a third of the text of its HTTP server.
 */
const withoutSchemas = {
  name: 'without-schemas',
  load: (id) =>
    /node_modules\/(@fastify\/(ajv|fast-json-stringify)-compiler|light-my-request)\//.test(id)
      ? 'module.exports = undefined'
      : null,
}

/**
 * Escapes characters beyond ASCII. A single one of them makes Node keep the whole text with two
 * bytes a character.
 */
function inAscii({ code, fileName }) {
  if (/\\[^\0-\x7f]|String\.raw`[^`]*[^\0-\x7f]/.test(code))
    throw new Error(`${fileName} has characters that cannot be written as escapes`)
  return code.replace(
    /[^\0-\x7f]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** Returns the licenses of the packages that these modules belong to. */
async function licensesOf(moduleIds) {
  const packages = new Set(
    moduleIds.flatMap((id) => /^.*[\\/]node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id) ?? []),
  )
  const texts = await Promise.all(
    [...packages].sort().map(async (folder) => {
      const { name, version, license } = JSON.parse(
        await readFile(join(folder, 'package.json'), 'utf8'),
      )
      const files = (await readdir(folder)).filter((file) =>
        /^(licen[cs]e|copying|notice)/i.test(file),
      )
      const bodies = await Promise.all(files.map((file) => readFile(join(folder, file), 'utf8')))
      return [`${name} ${version} (${license})`, ...bodies.map((body) => body.trim())].join('\n\n')
    }),
  )
  return `${texts.join(`\n\n${'-'.repeat(80)}\n\n`)}\n`
}

/**
 * Gives each module of a node that imports others on demand a function `preload`, which imports
 * them all, and lists those modules for `keepLibraryBuild`. Only the module itself can: Node
 * looks for the file at the first import from each module, even if it has loaded that file before.
 */
const preloading = {
  name: 'preloading',
  async buildEnd() {
    const start = join(dist, 'node/start-operated-node.js')
    const reached = new Set([start])
    const paths = []
    for (const id of reached) {
      const { importedIds, dynamicallyImportedIds } = this.getModuleInfo(id)
      for (const next of [...importedIds, ...dynamicallyImportedIds])
        if (next.startsWith(dist)) reached.add(next)
      if (id === start || dynamicallyImportedIds.length === 0) continue
      paths.push(relative(dist, id).split(sep).join('/'))
      const code = await readFile(id, 'utf8')
      const imports = new Set(code.match(/\bimport\((['"])[^'"]+\1\)/g))
      // It is large, few nodes need it, and any version of it will do.
      for (const one of imports) if (one.includes('@aws-sdk/')) imports.delete(one)
      const line = `\nexport const preload = () => Promise.all([${[...imports].join(', ')}])\n`
      if (!code.endsWith(line)) await writeFile(id, code + line)
    }
    await writeFile(join(out, 'preloading.json'), JSON.stringify(paths))
  },
}

/** Bundles one program, and returns its chunks. */
async function bundle(name, path, plugins = []) {
  const program = await rolldown({
    input: { [name]: join(dist, path) },
    platform: 'node',
    external: (id) => UNBUNDLED_PACKAGES.some((name) => `${id}/`.startsWith(`${name}/`)),
    plugins: [ownPlaces, withoutSchemas, ...plugins],
  })
  const { output } = await program.generate({
    format: 'esm',
    chunkFileNames: '[name]-[hash].js',
    comments: { legal: false, annotation: false, jsdoc: false },
  })
  return output
}

await rm(out, { recursive: true, force: true })
await mkdir(out, { recursive: true })
const programs = await Promise.all([
  bundle('main', 'cli/main.js', [preloading]),
  ...Object.entries(CHILD_PROGRAMS).map(([name, path]) => bundle(name, path)),
])
// main.js is the first chunk. Write it last: commands take it as the sign of a whole bundle.
const output = programs.flat().reverse()
for (const chunk of output) await writeFile(join(out, chunk.fileName), inAscii(chunk))
const moduleIds = output.flatMap(({ modules = {} }) => Object.keys(modules))
await writeFile(join(out, 'LICENSES.txt'), await licensesOf(moduleIds))
