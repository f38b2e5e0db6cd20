// Joins the command, the library and their packages into dist/bundle, which the package ships.
// From 1,500 separate files, a node takes twice as long to start and 25 MB more memory: for
// comments, for the records of each module, and for garbage from loading.
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import {
  manifestOf,
  SEPARATE_BUNDLES,
  UNBUNDLED_PACKAGES,
} from '../../dist/base/builds/build-files.js'
import { BUNDLED_VERSIONS_FILE } from '../../dist/base/builds/bundled-packages.js'
import { licensesOf } from './licenses.mjs'

const dist = fileURLToPath(new URL('../../dist/', import.meta.url))
const out = join(dist, 'bundle')
/**
 * These modules of dist are replaced with an import of the bundle of that name. After a checkout of
 * 0.5.0 the compiler restores them, because `newLine` in tsconfig.build.json differs.
 */
const entries = { index: 'index.js', ...SEPARATE_BUNDLES }

/**
 * Reads the entries from their sources, because an earlier build may have replaced them, and the
 * other modules with the maps that lead to their sources.
 */
const entrySources = {
  name: 'entry-sources',
  async load(id) {
    const path = Object.values(entries).find((entry) => join(dist, entry) === id)
    if (path === undefined) {
      if (!id.startsWith(dist)) return null
      const [code, map] = await Promise.all([id, `${id}.map`].map((file) => readFile(file, 'utf8')))
      return { code, map }
    }
    const source = await readFile(join(dist, '../src', path.replace(/js$/, 'ts')), 'utf8')
    return { code: source.replace(/('\.[^'\n]+)\.ts'/g, "$1.js'"), moduleType: 'ts' }
  },
}

/** Lets the bundled modules of this project find the files next to their sources. */
const ownPlaces = {
  name: 'own-places',
  transform(code, id) {
    if (!id.startsWith(dist) || !code.includes('import.meta.url')) return null
    const place = relative(out, id).split(sep).join('/')
    const url = `new URL('${place}', import.meta.url).href`
    return { code: code.replaceAll('import.meta.url', url), map: null }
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

/** Returns the folders of the packages that these modules belong to. */
function packagesOf(moduleIds) {
  const folders = moduleIds.flatMap(
    (id) => /^.*[\\/]node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id) ?? [],
  )
  return [...new Set(folders)].sort()
}

function versionsOf(folders) {
  const versions = {}
  for (const { name, version } of folders.map(manifestOf))
    versions[name] = [...new Set([...(versions[name] ?? []), version])]
  return `${JSON.stringify(versions, null, 2)}\n`
}

/**
 * Makes each module of the library that imports others on demand register a function which imports
 * them all. Only the module itself can: Node looks for the file at the first import from each
 * module, even if it has loaded that file before.
 */
const preloading = {
  name: 'preloading',
  transform(code, id) {
    const path = relative(dist, id).split(sep).join('/')
    if (!id.startsWith(dist) || path.startsWith('cli/')) return null
    const imports = new Set(code.match(/\bimport\((['"])[^'"]+\1\)/g))
    if (imports.size === 0) return null
    const registration = `
import { preloads } from ${JSON.stringify(join(dist, 'base/builds/preloads.js'))}
preloads.set('${path}', () => Promise.all([${[...imports].join(', ')}]))`
    return { code: code + registration, map: null }
  },
}

/** Bundles modules of dist that share their code, and returns the chunks. */
async function bundle(paths, plugins = []) {
  const program = await rolldown({
    input: Object.fromEntries(
      Object.entries(paths).map(([name, path]) => [name, join(dist, path)]),
    ),
    platform: 'node',
    checks: { bundlerTimings: false },
    external: (id) => UNBUNDLED_PACKAGES.some((name) => `${id}/`.startsWith(`${name}/`)),
    plugins: [entrySources, ownPlaces, withoutSchemas, ...plugins],
  })
  const { output } = await program.generate({
    format: 'esm',
    dir: out,
    sourcemap: true,
    // A stack trace needs only files and lines.
    sourcemapExcludeSources: true,
    chunkFileNames: '[name]-[hash].js',
    comments: { legal: false, annotation: false, jsdoc: false },
  })
  return output
}

await rm(out, { recursive: true, force: true })
await mkdir(out, { recursive: true })
const programs = await Promise.all([
  bundle({ main: 'cli/main.js', index: entries.index }, [preloading]),
  ...Object.entries(SEPARATE_BUNDLES).map(([name, path]) => bundle({ [name]: path })),
  bundle({ 'check-node-version': 'base/check-node-version.js' }),
])
for (const [name, path] of Object.entries(entries)) {
  const toDist = '../'.repeat(path.split('/').length - 1) || './'
  // Modules run in the order of their imports, so an old Node stops before the library loads.
  const check = name === 'index' ? `import './bundle/check-node-version.js'\n` : ''
  await writeFile(join(dist, path), `${check}export * from '${toDist}bundle/${name}.js'\n`)
}
const [chunks, maps] = ['chunk', 'asset'].map((kind) =>
  programs.flat().filter(({ type }) => type === kind),
)
const packages = packagesOf(chunks.flatMap(({ modules }) => Object.keys(modules)))
await writeFile(join(out, 'LICENSES.txt'), await licensesOf(packages))
await writeFile(join(dist, '..', BUNDLED_VERSIONS_FILE), versionsOf(packages))
for (const { fileName, source } of maps) await writeFile(join(out, fileName), source)
// Write main.js last: commands take it as the sign of a whole bundle.
const isMain = ({ fileName }) => Number(fileName === 'main.js')
for (const chunk of chunks.sort((a, b) => isMain(a) - isMain(b)))
  await writeFile(join(out, chunk.fileName), inAscii(chunk))
