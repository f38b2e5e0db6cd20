/** Texts as people and programs save them, and the tables that they are. */
import { gzipSync, zstdCompressSync } from 'node:zlib'
import type { TableSettings } from '../../../../src/engines/file-tables.ts'

export interface TextSample {
  readonly of: string
  readonly text: string | Uint8Array
  readonly columns: string
  /** Rows of cells with | between them; an empty cell is null. */
  readonly rows: readonly string[]
  readonly notices?: readonly string[]
  readonly settings?: TableSettings
}

const PEOPLE = { columns: 'id BIGINT, name VARCHAR', rows: ['1|Zoë', '2|Ann'] }
const SKIPPABLE = Buffer.from([0x53, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7])
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1')
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

export const TEXT_SAMPLES: readonly TextSample[] = [
  { of: 'UTF-8', text: 'id,name\n1,Zoë\n2,Ann\n', ...PEOPLE },
  { of: 'a byte-order mark', text: '\ufeffid,name\n1,Zoë\n2,Ann\n', ...PEOPLE },
  {
    of: 'Windows-1252',
    text: latin1('id;name\n1;Zoë\n2;Ann\n'),
    ...PEOPLE,
    settings: { encoding: 'windows-1252' },
  },
  { of: 'UTF-16', text: utf16('\ufeffid\tname\r\n1\tZoë\r\n2\tAnn\r\n'), ...PEOPLE },
  {
    of: 'UTF-16 without a mark',
    text: utf16('id,name\n1,Zoë\n2,Ann'),
    ...PEOPLE,
    settings: { encoding: 'utf-16le' },
  },
  {
    of: 'UTF-16 with the high byte first',
    text: utf16('\ufeffid,name\n1,Zoë\n2,Ann').swap16(),
    ...PEOPLE,
  },
  {
    of: 'an encoding from the settings',
    text: Buffer.from([0x69, 0x64, 0x0a, 0xb1, 0x0a]),
    settings: { encoding: 'windows-1250' },
    columns: 'id VARCHAR',
    rows: ['±'],
  },
  {
    of: 'UTF-8 with one broken letter',
    text: Buffer.concat([Buffer.from('id,name\n1,Zoë é è à ü\n2,'), latin1('é\n')]),
    columns: 'id BIGINT, name VARCHAR',
    rows: ['1|Zoë é è à ü', '2|\ufffd'],
    settings: { accept: ['damaged-letters'] },
  },
  { of: 'Windows line ends', text: 'id,name\r\n1,Zoë\r\n2,Ann\r\n', ...PEOPLE },
  { of: 'old Mac line ends', text: 'id,name\r1,Zoë\r2,Ann\r', ...PEOPLE },
  { of: 'mixed line ends', text: 'id,name\r\n1,Zoë\n2,Ann\r\n', ...PEOPLE },
  { of: 'no last line end', text: 'id,name\n1,Zoë\n2,Ann', ...PEOPLE },
  { of: 'empty lines', text: '\nid,name\n\n1,Zoë\n   \n2,Ann\n\n', ...PEOPLE },
  {
    of: 'bare delimiters below',
    text: 'id,name\n1,Zoë\n2,Ann\n,\n,\n',
    ...PEOPLE,
    notices: ['line-below-table 4'],
  },
  { of: 'spaces after commas', text: 'id, name\n1, Zoë\n2, "Ann"\n', ...PEOPLE },
  {
    of: 'spaces after commas and quotes in the header',
    text: 'id, name, "city, state"\n1, Zoë, "Rome, IT"\n2, Ann, Oslo\n',
    columns: 'id BIGINT, name VARCHAR, city, state VARCHAR',
    rows: ['1|Zoë|Rome, IT', '2|Ann|Oslo'],
  },
  { of: 'gzip', text: gzipSync('id,name\n1,Zoë\n2,Ann\n'), ...PEOPLE },
  { of: 'Zstandard', text: zstdCompressSync('id,name\n1,Zoë\n2,Ann\n'), ...PEOPLE },
  {
    of: 'gzip with several members',
    text: Buffer.concat([gzipSync('id,name\n1,Zo'), gzipSync('ë\n2,Ann\n'), Buffer.alloc(9)]),
    ...PEOPLE,
  },
  {
    of: 'Zstandard with several frames, some of them skippable',
    text: Buffer.concat([
      SKIPPABLE,
      zstdCompressSync('id,name\n1,Zo'),
      SKIPPABLE,
      zstdCompressSync('ë\n2,Ann\n'),
    ]),
    ...PEOPLE,
  },
  {
    of: 'an export that gains a column',
    text: 'id,name\n1,Zoë\n2,Ann,7\n3,Bo,8\n',
    columns: 'id BIGINT, name VARCHAR, column2 BIGINT',
    rows: ['1|Zoë|', '2|Ann|7', '3|Bo|8'],
    notices: ['line-too-long 3'],
  },
  {
    of: 'line ends and delimiters in quotes',
    text: 'id,name\r\n1,"a\nb, ""c"""\r\n2,\r\n',
    columns: 'id BIGINT, name VARCHAR',
    rows: ['1|a\nb, "c"', '2|'],
  },
  {
    of: 'quotes that are ordinary characters',
    text: 'id,name\n1,"Big" Joe\n2,5" pipe\n3,"4 inch\n4,"x"\n',
    columns: 'id BIGINT, name VARCHAR',
    rows: ['1|"Big" Joe', '2|5" pipe', '3|"4 inch', '4|x'],
    notices: ['stray-quote 4'],
  },
  {
    of: 'missing last cells',
    text: 'id,a,b\n1,x,y\n2\n3,z\n',
    columns: 'id BIGINT, a VARCHAR, b VARCHAR',
    rows: ['1|x|y', '2||', '3|z|'],
    notices: ['line-too-short 3'],
  },
  {
    of: 'a line with too many cells',
    text: 'id,name\n1,a\n2,b,c\n3,d,\n4,"e,f"\n',
    columns: 'id BIGINT, name VARCHAR, column2 VARCHAR',
    rows: ['1|a|', '2|b|c', '3|d|', '4|e,f|'],
    notices: ['line-too-long 3'],
  },
  {
    of: 'a title above and a total below',
    text: 'Sales 2024,,\n,,\nid,day,sum\n1,2024-01-01,5\n2,2024-01-02,7\n\nTotal,,12\n',
    columns: 'id BIGINT, day DATE, sum BIGINT',
    rows: ['1|2024-01-01|5', '2|2024-01-02|7'],
    settings: { footer: 1 },
    notices: ['line-above-table 1'],
  },
  {
    of: 'a total',
    text: 'region,sum\nnorth,5\nsouth,7\nTotal,12\n',
    columns: 'region VARCHAR, sum BIGINT',
    rows: ['north|5', 'south|7'],
    notices: ['total-row 4'],
  },
  {
    of: 'a remark below an empty line',
    text: 'name,sum\nnorth,5\nsouth,7\n\n(2 rows)\n',
    columns: 'name VARCHAR, sum BIGINT',
    rows: ['north|5', 'south|7'],
    notices: ['line-below-table 5'],
  },
  {
    of: 'comments',
    text: '# exported, today\nid,name\n1,a\n# 2,b,c\n3,d\n4,e\n5,f\n',
    columns: 'id BIGINT, name VARCHAR',
    rows: ['1|a', '3|d', '4|e', '5|f'],
    notices: ['line-above-table 1', 'line-too-long 4'],
  },
  {
    of: 'a header in the middle',
    text: 'id,name\n1,a\nid,name\n2,b\n',
    columns: 'id BIGINT, name VARCHAR',
    rows: ['1|a', '2|b'],
    notices: ['repeated-header 3'],
  },
  {
    of: 'cells of spaces',
    text: 'a,b\n1,2\n ,3\n',
    columns: 'a BIGINT, b BIGINT',
    rows: ['1|2', '|3'],
  },
  {
    of: 'one word among the numbers',
    text: `a\n${'1\n'.repeat(300)}soon\n`,
    columns: 'a VARCHAR',
    rows: [...Array.from({ length: 300 }, () => '1'), 'soon'],
  },
  {
    of: 'a column without name and values',
    text: 'a,,b,\n1,,2,\n3,,4,\n',
    columns: 'a BIGINT, b BIGINT',
    rows: ['1|2', '3|4'],
  },
  {
    of: 'one column with empty lines',
    text: 'a\n1\n\n2\n\n\n',
    columns: 'a BIGINT',
    rows: ['1', '', '2', '', ''],
  },
  { of: 'nothing', text: '', columns: 'column0 VARCHAR', rows: [] },
  { of: 'only a header', text: 'a,b\n', columns: 'a VARCHAR, b VARCHAR', rows: [] },
  {
    of: 'one row',
    text: '1,x\n',
    columns: 'column0 BIGINT, column1 VARCHAR',
    rows: ['1|x'],
    notices: ['assumed-no-header 1'],
  },
  {
    of: 'decimal commas',
    text: 'a;b;c\n1,5;1.234;1.234,5\n2;3.000;7\n',
    columns: 'a DOUBLE, b BIGINT, c DOUBLE',
    rows: ['1.5|1234|1234.5', '2.0|3000|7.0'],
    notices: ['ambiguous-numbers'],
  },
  {
    of: 'thousands in quotes',
    text: 'a,b\n"1,234",1\n"5,678",2\n',
    columns: 'a BIGINT, b BIGINT',
    rows: ['1234|1', '5678|2'],
    notices: ['ambiguous-numbers'],
  },
  {
    of: 'dates and numbers with two readings',
    text: 'day;sum\n01/02/2024;1.234\n02/02/2024;5.678\n',
    columns: 'day VARCHAR, sum VARCHAR',
    rows: ['01/02/2024|1.234', '02/02/2024|5.678'],
    notices: ['ambiguous-dates', 'ambiguous-numbers'],
  },
  {
    of: 'dates and numbers that settings explain',
    text: 'day;sum\n01/02/2024;1.234\n02/02/2024;5.678\n',
    settings: { dateFormat: '%d/%m/%Y', decimal: ',' },
    columns: 'day DATE, sum BIGINT',
    rows: ['2024-02-01|1234', '2024-02-02|5678'],
  },
]
