/** Loads the files of the dashboard. Its libraries come from this package, never from a CDN. */
import { readdir, readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, extname, join } from 'node:path'
import { keptPath } from '../../base/builds/kept-build.ts'

/** Files by URL path, such as `/` and `/assets/app.js`. */
export type DashboardFiles = ReadonlyMap<
  string,
  { readonly contentType: string; readonly body: Buffer }
>

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.mjs': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
}

/** Returns the files by URL path; the page itself is at `/`. */
export async function dashboardFiles(): Promise<DashboardFiles> {
  const page = keptPath(new URL('page/', import.meta.url))
  const names = await readdir(page, { recursive: true })
  const { modules, others } = libraryFiles()
  const files = [
    ...names.map((name) => [name === 'index.html' ? '/' : `/assets/${name}`, join(page, name)]),
    ...modules.values(),
    ...others,
  ]
  const loaded = files.map(async ([path = '', file = '']) => {
    const contentType = contentTypes[extname(file)]
    if (contentType === undefined) return []
    const content = await readFile(file)
    const isScript = contentType.startsWith('text/javascript')
    const body = isScript ? resolveImports(content, modules) : content
    return [[path, { contentType, body }] as const]
  })
  return withOneStyleSheet(new Map((await Promise.all(loaded)).flat()))
}

/** Joins the style sheets of the page, because its first paint waits for each of them. */
function withOneStyleSheet(files: DashboardFiles): DashboardFiles {
  const page = files.get('/')
  if (page === undefined) return files
  const styles: Buffer[] = []
  const html = page.body
    .toString('utf8')
    .replace(/(?<! ) *<link rel="stylesheet" href="([^"]+)" \/>\n/g, (_, path: string) => {
      styles.push(files.get(path)?.body ?? Buffer.alloc(0))
      return ''
    })
    .replace('</head>', '<link rel="stylesheet" href="/assets/page.css" />\n</head>')
  return new Map([
    ...files,
    ['/assets/page.css', { contentType: 'text/css; charset=utf-8', body: Buffer.concat(styles) }],
    ['/', { ...page, body: Buffer.from(html) }],
  ])
}

/** URL path and file of a library. */
type LibraryFile = readonly [path: string, file: string]

function libraryFiles(): {
  /** Modules by the name that imports use. */
  readonly modules: ReadonlyMap<string, LibraryFile>
  readonly others: readonly LibraryFile[]
} {
  const vendor = '/assets/vendor'
  const { resolve } = createRequire(keptPath(new URL(import.meta.url)))
  const uplot = dirname(resolve('uplot/package.json'))
  const parser = resolve('eventsource-parser')
  const force = resolve('d3-force')
  const forceRequire = createRequire(force)
  return {
    modules: new Map<string, LibraryFile>([
      ['uplot', [`${vendor}/uplot.js`, join(uplot, 'dist/uPlot.esm.js')]],
      ['eventsource-parser', [`${vendor}/eventsource-parser/index.js`, parser]],
      ['d3-force', [`${vendor}/d3-force.js`, force]],
      ...['d3-quadtree', 'd3-timer', 'd3-dispatch'].map(
        (name) => [name, [`${vendor}/${name}.js`, forceRequire.resolve(name)]] as const,
      ),
    ]),
    others: [
      [`${vendor}/uplot.css`, join(uplot, 'dist/uPlot.min.css')],
      ...['errors.js', 'parse.js'].map(
        (name) => [`${vendor}/eventsource-parser/${name}`, join(dirname(parser), name)] as const,
      ),
    ],
  }
}

/**
 * Replaces the names of libraries in imports by their URL paths. An import map would need an inline
 * script, which the page's security policy forbids.
 */
function resolveImports(script: Buffer, modules: ReadonlyMap<string, LibraryFile>): Buffer {
  const text = script
    .toString('utf8')
    .replace(
      /(\b(?:from|import)\s*(?:\(\s*)?)(['"])([a-z][\w-]*)\2/g,
      (whole, start: string, quote: string, name: string) => {
        const library = modules.get(name)
        return library === undefined ? whole : `${start}${quote}${library[0]}${quote}`
      },
    )
  return Buffer.from(text)
}
