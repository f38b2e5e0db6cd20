/** An open workbook: its sheets, and their rows. */
import { posix } from 'node:path'
import { Archive } from './archive.ts'
import type { CellRange, SheetRow } from './cells.ts'
import { meaningOfBuiltIn, meaningOfFormat } from './number-formats.ts'
import { type CellStyle, type SharedParts, SheetReader } from './sheet-reader.ts'
import { findElements, parsePart, readPart, RichText, type XmlElement } from './xml-parts.ts'
import { paddingOfFormat } from './padded-numbers.ts'

export interface Sheet {
  readonly name: string
  readonly part: string
  readonly isHidden: boolean
}

/** A link from one part to another. */
interface Relation {
  readonly id: string
  /** The last word of the type, such as `worksheet`. */
  readonly type: string
  readonly part: string
}

export class Book {
  /** Sheets of cells. Those of charts, dialogs and macros are not among them. */
  readonly sheets: readonly Sheet[]
  readonly #archive: Archive
  readonly #relations: readonly Relation[]
  readonly #elements: readonly XmlElement[]

  private constructor(
    archive: Archive,
    relations: readonly Relation[],
    elements: readonly XmlElement[],
  ) {
    this.#archive = archive
    this.#relations = relations
    this.#elements = elements
    this.sheets = elements.flatMap(({ parent, attributes }) => {
      if (parent !== 'sheets') return []
      const id = Object.entries(attributes).find(([name]) => name.endsWith(':id'))?.[1]
      const relation = relations.find((relation) => relation.id === id)
      const { name = '', state = 'visible' } = attributes
      if (relation?.type !== 'worksheet') return []
      return [{ name, part: relation.part, isHidden: state !== 'visible' }]
    })
  }

  static async open(path: string, name: string): Promise<Book> {
    const archive = await Archive.open(path, name)
    const main = (await relationsOf(archive, '')).find(({ type }) => type === 'officeDocument')
    if (main === undefined) throw new Error('it has no list of sheets')
    const elements = await findElements(archive, main.part, ['sheet', 'workbookPr', 'calcPr'])
    return new Book(archive, await relationsOf(archive, main.part), elements)
  }

  async hasCells({ part }: Sheet): Promise<boolean> {
    const found = new Set<string>()
    const reader = { open: found.add.bind(found) }
    const pieces = parsePart(this.#archive, part, reader, 'sheetData')
    while (!['v', 'f', 't'].some((name) => found.has(name)))
      if ((await pieces.next()).done === true) return false
    await pieces.return(undefined)
    return true
  }

  /** The rows that have cells, some at a time. Merged cells are reported after the last row. */
  async *rows(
    { part }: Sheet,
    onMerged: (range: CellRange) => void,
  ): AsyncGenerator<readonly SheetRow[]> {
    const reader = new SheetReader(await this.#sharedParts(), onMerged)
    const pieces = parsePart(this.#archive, part, reader, 'sheetData')
    try {
      while ((await pieces.next()).done !== true) yield reader.take()
    } finally {
      await pieces.return(undefined)
    }
  }

  async #sharedParts(): Promise<SharedParts> {
    const isSet = (attribute: string): boolean =>
      this.#elements.some(({ attributes }) => /^(?:1|true)$/.test(attributes[attribute] ?? ''))
    return {
      strings: await this.#strings(),
      styles: await this.#styles(),
      is1904: isSet('date1904'),
      needsCalculation: isSet('fullCalcOnLoad'),
    }
  }

  async #strings(): Promise<string[]> {
    const part = this.#partOf('sharedStrings')
    if (part === undefined || !this.#archive.has(part)) return []
    const strings: string[] = []
    const rich = new RichText()
    await readPart(this.#archive, part, {
      open: (name) => rich.open(name),
      text: (text) => rich.text(text),
      close: (name) => (name === 'si' ? strings.push(rich.take()) : rich.close(name)),
    })
    return strings
  }

  async #styles(): Promise<CellStyle[]> {
    const part = this.#partOf('styles')
    if (part === undefined) return []
    const elements = await findElements(this.#archive, part, ['numFmt', 'xf'])
    const defined = new Map(
      elements
        .filter(({ parent }) => parent === 'numFmts')
        .map(({ attributes }) => [
          attributes.numFmtId,
          {
            meaning: meaningOfFormat(attributes.formatCode ?? ''),
            padding: paddingOfFormat(attributes.formatCode ?? ''),
          },
        ]),
    )
    return elements
      .filter(({ parent }) => parent === 'cellXfs')
      .map(
        ({ attributes: { numFmtId } }) =>
          defined.get(numFmtId) ?? { meaning: meaningOfBuiltIn(Number(numFmtId)), padding: null },
      )
  }

  #partOf(type: string): string | undefined {
    return this.#relations.find((relation) => relation.type === type)?.part
  }
}

/** @param part empty for the archive itself */
async function relationsOf(archive: Archive, part: string): Promise<Relation[]> {
  const folder = posix.dirname(part)
  const list = posix.join(folder, '_rels', `${posix.basename(part)}.rels`)
  return (await findElements(archive, list, ['Relationship'])).map(
    ({ attributes: { Id: id = '', Type: type = '', Target: target = '' } }) => ({
      id,
      type: posix.basename(type),
      part: posix.resolve('/', folder, target.replaceAll('\\', '/')).slice(1),
    }),
  )
}
