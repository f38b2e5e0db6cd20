// Collects the licence texts of the bundled packages.
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

/** Words by which the whole text of a licence is known. */
const WHOLE_TEXT =
  /permission is hereby granted|permission to use|redistribution and use|terms and conditions|gives? everyone as much permission|public domain/i
const MIT_TERMS = /Permission is hereby granted[^]*?DEALINGS\s+IN\s+THE\s+SOFTWARE\./
const RULE = `\n\n${'-'.repeat(80)}\n\n`

/** @throws if the text of a package's licence is nowhere to be found */
export async function licensesOf(folders) {
  const packages = await Promise.all(folders.map(readPackage))
  const mit = packages.map(({ texts }) => MIT_TERMS.exec(texts.join())?.[0]).find(Boolean)
  const apache = await readFile(new URL('../../LICENSE', import.meta.url), 'utf8')
  const entries = packages.map(({ name, version, license, author, texts }) => {
    const title = `${name} ${version} (${license})`
    if (texts.some((text) => WHOLE_TEXT.test(text))) return [title, ...texts]
    const holder = `Copyright (c) ${author?.name ?? author ?? `the authors of ${name}`}`
    if (/^\(?(?:MIT OR )?Apache-2\.0\b(?! AND)/.test(license))
      return [title, ...texts, holder, 'Used under Apache-2.0, whose text ends this file.']
    if (license === 'MIT') return [title, ...texts, holder, mit]
    throw new Error(`${title} has no licence text`)
  })
  return [...entries.map((parts) => parts.join('\n\n')), apache].join(RULE)
}

/** A package without a licence file may have the text at the end of its README. */
async function readPackage(folder) {
  const read = async (file) => (await readFile(join(folder, file), 'utf8')).trim()
  const files = await readdir(folder)
  const textsOf = (name) => Promise.all(files.filter((file) => name.test(file)).map(read))
  const own = await textsOf(/^(licen[cs]e|copying|notice)/i)
  const inReadme = (await textsOf(/^readme/i))
    .map((text) => text.split(/^#+ *licen[cs]e *$/im)[1]?.trim() ?? '')
    .filter((section) => MIT_TERMS.test(section))
  return { ...JSON.parse(await read('package.json')), texts: own.length > 0 ? own : inReadme }
}
