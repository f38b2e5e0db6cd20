/** Parses the XML parts of a workbook as they are unpacked. */
import { parser } from 'sax'
import type { Archive } from './archive.ts'

export type Attributes = Readonly<Record<string, string | undefined>>

/** Names of elements come without the prefix of their namespace. */
export interface XmlReader {
  open(name: string, attributes: Attributes): void
  text?(text: string): void
  close?(name: string): void
  /** Receives the elements that follow `last`, as far as they are valid XML. */
  openLater?(name: string, attributes: Attributes): void
}

export interface XmlElement {
  readonly name: string
  readonly parent: string
  readonly attributes: Attributes
}

/**
 * Yields after each piece, so that the caller can take what the reader has collected.
 * @param last the element after which invalid XML is no error
 */
export async function* parsePart(
  archive: Archive,
  part: string,
  reader: XmlReader,
  last?: string,
): AsyncGenerator<void> {
  const xml = parser(true, { position: false })
  const state = { depth: 0, isDone: false, readsLater: reader.openLater !== undefined }
  xml.onerror = (error) => {
    if (!state.isDone) throw new Error(`its part ${part} is no valid XML`, { cause: error })
    state.readsLater = false
  }
  xml.onopentag = ({ name, attributes }) => {
    state.depth++
    if (!state.isDone) reader.open(localName(name), attributes)
    else if (state.readsLater) reader.openLater?.(localName(name), attributes)
  }
  xml.ontext = xml.oncdata = (text) => reader.text?.(text)
  xml.onclosetag = (name) => {
    if (state.isDone) return
    reader.close?.(localName(name))
    state.isDone = --state.depth === 0 || localName(name) === last
  }
  let endsWithReturn = false
  // The rest is still unpacked, for its checksum.
  for await (const text of archive.text(part)) {
    if (state.isDone && !state.readsLater) continue
    // XML reads every line end as a line feed.
    const rest = endsWithReturn && text.startsWith('\n') ? text.slice(1) : text
    endsWithReturn = text.endsWith('\r')
    xml.write(rest.replace(/\r\n?/g, '\n'))
    yield
  }
  if (!state.isDone) throw new Error(`its part ${part} is incomplete`)
}

export async function readPart(archive: Archive, part: string, reader: XmlReader): Promise<void> {
  const pieces = parsePart(archive, part, reader)
  while ((await pieces.next()).done !== true);
}

/** Returns the elements of a part that have one of these names. */
export async function findElements(
  archive: Archive,
  part: string,
  names: readonly string[],
): Promise<XmlElement[]> {
  const elements: XmlElement[] = []
  const parents: string[] = []
  await readPart(archive, part, {
    open: (name, attributes) => {
      if (names.includes(name)) elements.push({ name, parent: parents.at(-1) ?? '', attributes })
      parents.push(name)
    },
    close: () => parents.pop(),
  })
  return elements
}

function localName(name: string): string {
  return name.slice(name.indexOf(':') + 1)
}

/** Collects the text of a cell from its runs, without the hints for pronouncing it. */
export class RichText implements XmlReader {
  #text = ''
  #isInText = false
  #isInHint = false

  open(name: string): void {
    if (name === 't') this.#isInText = true
    else if (name === 'rPh') this.#isInHint = true
  }

  text(text: string): void {
    if (this.#isInText && !this.#isInHint) this.#text += text
  }

  close(name: string): void {
    if (name === 't') this.#isInText = false
    else if (name === 'rPh') this.#isInHint = false
  }

  take(): string {
    const text = unescapeText(this.#text)
    this.#text = ''
    return text
  }
}

/** Workbooks write characters that XML cannot hold as `_x000D_`. */
export function unescapeText(text: string): string {
  if (!text.includes('_x')) return text
  return text
    .replace(/_x([0-9a-fA-F]{4})_/g, (_, code: string) => String.fromCharCode(parseInt(code, 16)))
    .toWellFormed()
}
