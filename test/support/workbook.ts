/** Writes small Excel workbooks, cell by cell as Excel does. */
import { crc32, deflateRawSync } from 'node:zlib'
import { cellReference } from '../../src/engines/files/workbook/cells.ts'

export interface SheetXml {
  readonly name: string
  /** Rows with `<c>` elements. */
  readonly rows: readonly string[]
  /** The XML that follows the rows. */
  readonly after?: string
  readonly state?: 'hidden' | 'veryHidden'
  readonly isChart?: boolean
}

export interface WorkbookOptions {
  readonly sharedStrings?: readonly string[]
  /** Codes of number formats; the style of a cell is an index of them, from 1. */
  readonly formats?: readonly string[]
  readonly is1904?: boolean
  readonly needsCalculation?: boolean
}

const SHEET = 'http://schemas.openxmlformats.org/spreadsheetml/2006/main'
const RELATIONS = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships'
const PACKAGE = 'http://schemas.openxmlformats.org/package/2006'
const TYPES = 'application/vnd.openxmlformats-officedocument.spreadsheetml'

export function workbook(
  sheets: readonly SheetXml[],
  {
    sharedStrings = [],
    formats = [],
    is1904 = false,
    needsCalculation = false,
  }: WorkbookOptions = {},
): Buffer {
  const relation = (id: string, type: string, target: string): string =>
    `<Relationship Id="${id}" Type="${RELATIONS}/${type}" Target="${target}"/>`
  const part = (name: string, type: string): string =>
    `<Override PartName="/${name}" ContentType="${TYPES}.${type}+xml"/>`
  return zip({
    '[Content_Types].xml': `<Types xmlns="${PACKAGE}/content-types"><Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/><Default Extension="xml" ContentType="application/xml"/>${part('xl/workbook.xml', 'sheet.main')}${part('xl/styles.xml', 'styles')}${part('xl/sharedStrings.xml', 'sharedStrings')}${sheets.map((_, i) => part(`xl/worksheets/sheet${i + 1}.xml`, 'worksheet')).join('')}</Types>`,
    '_rels/.rels': `<Relationships xmlns="${PACKAGE}/relationships">${relation('rId1', 'officeDocument', 'xl/workbook.xml')}</Relationships>`,
    'xl/workbook.xml': `<workbook xmlns="${SHEET}" xmlns:r="${RELATIONS}"><workbookPr${is1904 ? ' date1904="1"' : ''}/><sheets>${sheets.map(({ name, state }, i) => `<sheet name="${name}" sheetId="${i + 1}"${state === undefined ? '' : ` state="${state}"`} r:id="rId${i + 1}"/>`).join('')}</sheets><calcPr fullCalcOnLoad="${Number(needsCalculation)}"/></workbook>`,
    'xl/_rels/workbook.xml.rels': `<Relationships xmlns="${PACKAGE}/relationships">${sheets.map(({ isChart }, i) => relation(`rId${i + 1}`, isChart ? 'chartsheet' : 'worksheet', `worksheets/sheet${i + 1}.xml`)).join('')}${relation('rId901', 'styles', 'styles.xml')}${relation('rId902', 'sharedStrings', 'sharedStrings.xml')}</Relationships>`,
    'xl/styles.xml': `<styleSheet xmlns="${SHEET}"><numFmts count="${formats.length}">${formats.map((code, i) => `<numFmt numFmtId="${164 + i}" formatCode="${code}"/>`).join('')}</numFmts><cellXfs count="${formats.length + 1}"><xf numFmtId="0"/>${formats.map((_, i) => `<xf numFmtId="${164 + i}" applyNumberFormat="1"/>`).join('')}</cellXfs></styleSheet>`,
    'xl/sharedStrings.xml': `<sst xmlns="${SHEET}">${sharedStrings.map((text) => `<si><t xml:space="preserve">${text}</t></si>`).join('')}</sst>`,
    ...Object.fromEntries(
      sheets.map(({ rows, after = '' }, i) => [
        `xl/worksheets/sheet${i + 1}.xml`,
        `<worksheet xmlns="${SHEET}"><sheetData>${rows.join('')}</sheetData>${after}</worksheet>`,
      ]),
    ),
  })
}

/** A row of values; null for an empty cell. A text that begins with `<c ` is the XML of a cell. */
export function row(
  number: number,
  cells: ReadonlyArray<string | number | boolean | null>,
): string {
  const xml = cells.map((cell, column) => {
    const place = `r="${cellReference(number, column)}"`
    if (cell === null) return ''
    if (typeof cell === 'number') return `<c ${place}><v>${cell}</v></c>`
    if (typeof cell === 'boolean') return `<c ${place} t="b"><v>${Number(cell)}</v></c>`
    if (cell.startsWith('<c ')) return cell.replace('<c ', `<c ${place} `)
    return `<c ${place} t="inlineStr"><is><t>${cell}</t></is></c>`
  })
  return `<row r="${number}">${xml.join('')}</row>`
}

/** A ZIP archive of texts. `sizes` overrides what its directory tells. */
export function zip(
  files: Readonly<Record<string, string>>,
  sizes: Readonly<Record<string, number>> = {},
): Buffer {
  const bodies: Buffer[] = []
  const directory: Buffer[] = []
  let position = 0
  for (const [name, text] of Object.entries(files)) {
    const packed = deflateRawSync(text)
    const fields = Buffer.alloc(26)
    fields.writeUInt16LE(20, 0)
    fields.writeUInt16LE(8, 4)
    fields.writeUInt32LE(crc32(text), 10)
    fields.writeUInt32LE(packed.length, 14)
    fields.writeUInt32LE(sizes[name] ?? Buffer.byteLength(text), 18)
    fields.writeUInt16LE(Buffer.byteLength(name), 22)
    const body = Buffer.concat([Buffer.from('PK\x03\x04'), fields, Buffer.from(name), packed])
    const place = Buffer.alloc(14)
    place.writeUInt32LE(position, 10)
    directory.push(
      Buffer.concat([
        Buffer.from('PK\x01\x02\x14\x00', 'latin1'),
        fields,
        place,
        Buffer.from(name),
      ]),
    )
    bodies.push(body)
    position += body.length
  }
  const end = Buffer.alloc(22)
  end.write('PK\x05\x06', 'latin1')
  end.writeUInt16LE(directory.length, 8)
  end.writeUInt16LE(directory.length, 10)
  end.writeUInt32LE(Buffer.concat(directory).length, 12)
  end.writeUInt32LE(position, 16)
  return Buffer.concat([...bodies, ...directory, end])
}
