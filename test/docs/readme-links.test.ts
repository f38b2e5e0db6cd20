/**
 * Links between the pages lead somewhere, and the tree in docs/ARCHITECTURE.md is the one on disk.
 */
import { readdir, readFile } from 'node:fs/promises'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'

const root = fileURLToPath(new URL('../..', import.meta.url))
const markdownIn = async (folder: string): Promise<string[]> =>
  (await readdir(join(root, folder)))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `${folder}/${name}`)
const folders = ['docs', 'docs/guides', 'docs/deploy', 'docs/api']
const pages = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...(await Promise.all(folders.map(markdownIn))).flat(),
]
const read = (page: string): Promise<string> => readFile(join(root, page), 'utf8')

/** As GitHub names the anchor of a heading. */
const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')

describe('links', () => {
  it.each(pages)('of %s', async (page) => {
    const broken: string[] = []
    for (const [, target = ''] of (await read(page)).matchAll(/\]\(([^)\s]+)\)/g)) {
      if (/^https?:/.test(target)) continue
      const [file = '', anchor] = target.split('#')
      const path = file === '' ? page : join(dirname(page), file)
      if (!existsSync(join(root, path))) broken.push(target)
      else if (anchor !== undefined) {
        const anchors = [...(await read(path)).matchAll(/^#+ (.+)$|<a id="([\w-]+)">/gm)].map(
          ([, heading = '', id]) => id ?? anchorOf(heading),
        )
        if (!anchors.includes(anchor)) broken.push(target)
      }
    }
    expect(broken).toEqual([])
  })
})

describe('paths in the repository that pages name', () => {
  it.each(pages)('exist, in %s', async (page) => {
    const named = (await read(page)).match(/(?<=`)(?:src|test|scripts)\/[\w/.-]+(?=`)/g) ?? []
    expect(named.filter((path) => !existsSync(join(root, path)))).toEqual([])
  })
})

describe('installation', () => {
  const globalInstalls = async (page: string): Promise<string[]> =>
    (await read(page)).match(/npm install (?:-g|--global) [^`\n]+/g) ?? []

  // The package is in no registry: its name there could be anybody's.
  it.each(pages)('is from a file, never by name, in %s', async (page) => {
    const byName = (await globalInstalls(page)).filter((line) => /\sreedbase-mesh\b/.test(line))
    expect(byName).toEqual([])
  })

  it('of an upgrade is that of the README, in any prefix', async () => {
    const withoutPrefix = (line: string): string => line.replace(/ --prefix \S+/, '')
    const [first] = (await globalInstalls('README.md')).map(withoutPrefix)
    expect((await globalInstalls('docs/UPGRADING.md')).map(withoutPrefix)).toEqual([first])
  })
})

describe('docs/ARCHITECTURE.md', () => {
  it('shows every folder of src, and no other', async () => {
    const [, tree = ''] =
      /```\nsrc\/\n(.*?)^test\//ms.exec(await read('docs/ARCHITECTURE.md')) ?? []
    const shown: string[] = []
    let parent = ''
    for (const [, indent = '', name = ''] of tree.matchAll(/^( +)([\w-]+)\/ /gm)) {
      if (indent.length === 2) parent = name
      shown.push(indent.length === 2 ? name : `${parent}/${name}`)
    }
    const entries = await readdir(join(root, 'src'), { recursive: true, withFileTypes: true })
    const source = new Set(
      entries
        .filter((entry) => entry.isFile())
        .map((entry) => entry.parentPath.slice(join(root, 'src').length + 1))
        .filter((path) => path !== ''),
    )
    // The line of a parent describes its deeper folders.
    const deepest = [...source].map((path) => path.split('/').slice(0, 2).join('/'))
    const onDisk = new Set([...deepest, ...deepest.map((path) => path.split('/')[0] ?? '')])
    expect(shown.toSorted()).toEqual([...onDisk].toSorted())
  })

  it('names source files from the root, where their existence is checked', async () => {
    const page = await read('docs/ARCHITECTURE.md')
    const named = page.match(/(?<=`)[\w-]+\/[\w/.-]+\.ts(?=`)/g) ?? []
    expect(named.length).toBeGreaterThan(8)
    expect(named.filter((path) => !path.startsWith('src/'))).toEqual([])
  })

  it('lists the top-level folders in the order that lint holds', async () => {
    const listed = (await read('docs/ARCHITECTURE.md')).match(/(?<=^ {2})[\w-]+(?=\/ )/gm)
    const [, held = ''] =
      /const folders = \[(.*?)\]/s.exec(await read('.dependency-cruiser.js')) ?? []
    expect(listed).toEqual(held.match(/[\w-]+/g))
  })
})
