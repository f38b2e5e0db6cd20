/** Reads JSON files, whether arrays, lines or single objects, into one table. */
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { anySignal } from '../../../base/any-signal.ts'
import type { TableNotice } from '../../file-tables.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import { strings } from '../../duckdb/raw-database.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { withPartitions } from '../columns/partition-columns.ts'
import { readBytes } from '../file-bytes.ts'
import { fileError, incompleteLine } from '../file-error.ts'
import { findFault } from './json-check.ts'
import { type LeafEvidence, type SettledTypes, settleTypes } from './json-columns.ts'
import { type JsonFacts, JsonSurvey } from './json-facts.ts'
import { importJson } from './json-import.ts'
import { quoteValues, reprintedKeys } from './json-as-written.ts'
import { convertInput, type JsonInput, openJsonInput, rewriteInput } from './json-input.ts'
import { countQuotes, findKinds, mayRoundIntegers, quotedNumberNotices } from './json-numbers.ts'
import { emptyKeyName, isOneColumn, nonRecordNotices } from './json-records.ts'
import { quoteNumbers, renameKeys } from './json-tokens.ts'
import { twinRenamer } from './json-twin-keys.ts'
import { columnShapes, leavesOf } from './json-types.ts'
import type { ReadFiles, ReadContext, SourceFile } from '../types.ts'
import { placeRows, type RowRange } from '../row-ranges.ts'
import { fingerprint } from '../fingerprint.ts'

/** Bytes that are scanned before DuckDB starts, because values nested too deeply crash it. */
const AHEAD_BYTES = 64 * 2 ** 20

export const readJsonFiles: ReadFiles = withPartitions(async (files, context) => {
  const { connection, target, scratchDir, settings } = context
  const inputs: JsonInput[] = []
  for (const [index, file] of files.entries())
    inputs.push(await openJsonInput(connection, file, join(scratchDir, `${index}.json`), settings))
  const imported = await importFiles(inputs, context)
  const { facts } = imported
  const { leaves, notices } = await finishImport(imported, context).catch(
    async (error: unknown) => {
      throw await importError(error, inputs, context.signal)
    },
  )
  const described = await strings(await duckdb.query(connection, `DESCRIBE ${target}`))
  const [[rows] = []] = await strings(
    await duckdb.query(connection, `SELECT count(*) FROM ${target}`),
  )
  return {
    columns: described.map(([name = '', type = '']) => ({ name, type })),
    rows: Number(rows),
    encodings: [...new Set(facts.map(({ input }) => input.encoding))],
    notices: [...facts.flatMap((each) => cutNotices(each, context)), ...notices],
    resume: await resumeOf(facts, leaves),
    // Only the table of a folder can get further files.
    ...(files[0]?.name.includes('/') === true
      ? { parts: partsOf(facts, leaves, Number(rows)) }
      : {}),
  }
})

/** The state that a later read needs to add files. */
export interface JsonParts {
  readonly names: readonly string[]
  readonly leaves: readonly LeafEvidence[]
  /** The rows of each file. Null unless each line is a row. */
  readonly ranges: readonly RowRange[] | null
}

function partsOf(
  facts: readonly JsonFacts[],
  leaves: readonly LeafEvidence[],
  rows: number,
): string {
  const lines = facts.map(({ scan }) => scan.lineEnds)
  // Some writers leave out the last line end.
  const counts = [facts.length === 1 ? [rows] : lines, lines.map((count) => count + 1)].find(
    (each) => each.reduce((sum, count) => sum + count, 0) === rows,
  )
  const names = facts.map(({ input }) => input.file.name)
  return JSON.stringify({
    names,
    leaves,
    ranges: counts === undefined ? null : placeRows(counts, 0),
  } satisfies JsonParts)
}

/** Returns the resume state for a single file of JSON lines; otherwise null. */
async function resumeOf(
  [facts, ...others]: readonly JsonFacts[],
  leaves: readonly LeafEvidence[],
): Promise<string | null> {
  if (facts === undefined || others.length > 0 || !facts.input.mayGrow) return null
  return facts.scan.hasWholeLines
    ? await resumeJson(facts.input.file, { bytes: facts.bytes, lines: facts.scan.lineEnds, leaves })
    : null
}

interface ImportedFiles {
  readonly facts: readonly JsonFacts[]
  readonly fileSources: readonly string[] | null
}

/** Imports the files, and returns the facts about the originals or copies that DuckDB read. */
async function importFiles(
  inputs: readonly JsonInput[],
  context: ReadContext,
): Promise<ImportedFiles> {
  const { connection, signal, scratchDir } = context
  const survey = new JsonSurvey(inputs, signal)
  await survey.advance(AHEAD_BYTES)
  const failure = new AbortController()
  const [surveyed, imported] = await Promise.allSettled([
    survey.advance(Infinity).catch((error: unknown) => {
      failure.abort(error)
      throw error
    }),
    survey.isUtf8
      ? interruptible(connection, anySignal([signal, failure.signal]), () =>
          importJson(inputs, context),
        )
      : [],
  ])
  if (surveyed.status === 'rejected') throw surveyed.reason
  if (!survey.isUtf8) {
    const readable = survey.facts.map(async ({ input, isUtf8 }, index) =>
      isUtf8
        ? input
        : await convertInput(
            input.file,
            join(scratchDir, `${index}-8.json`),
            'utf-8',
            context.settings,
          ),
    )
    return await importFiles(await Promise.all(readable), context)
  }
  if (imported.status === 'rejected') throw await importError(imported.reason, inputs, signal)
  return { facts: survey.facts, fileSources: imported.value }
}

async function importError(
  error: unknown,
  inputs: readonly JsonInput[],
  signal: AbortSignal,
): Promise<unknown> {
  if (signal.aborted) return signal.reason
  const { kind, message } = readFailure(error)
  const input = inputs.find(({ path }) => message.includes(`"${path}"`)) ?? inputs[0]
  if (input === undefined) return error
  const { name } = input.file
  const fault = await findFault(readBytes(input.path))
  const [firstLine = message] = message.replaceAll(input.path, name).split('\n')
  return fault === null
    ? fileError(
        { file: name },
        firstLine.trim(),
        kind === 'Conversion'
          ? 'Correct the value, or change types of the table.'
          : 'Correct the file, or take it away.',
        error,
      )
    : fileError({ file: name, line: fault.line }, `${fault.what}.`, 'Correct the line.', error)
}

/** Reads changed copies where DuckDB's reader has lost columns or digits, and settles the types. */
async function finishImport(imported: ImportedFiles, context: ReadContext): Promise<SettledTypes> {
  const { connection, target, settings, scratchDir } = context
  let { fileSources } = imported
  let inputs = imported.facts.map(({ input }) => input)
  const copies = async (name: string, rewrite: typeof quoteNumbers): Promise<JsonInput[]> => {
    const written: JsonInput[] = []
    for (const [at, input] of inputs.entries())
      written.push(await rewriteInput(input, join(scratchDir, `${at}-${name}.json`), rewrite))
    return written
  }
  const ofEmptyKey = await emptyKeyName(connection, target)
  if (ofEmptyKey !== null) {
    const named = await copies('named', (chunks) =>
      renameKeys(chunks, (token) => (token === '""' ? `"${ofEmptyKey}"` : token)),
    )
    fileSources = await importJson(named, context)
    // Dictionaries keep their keys.
    if (await isOneColumn(connection, target)) fileSources = await importJson(inputs, context)
    else inputs = named
  }
  let shapes = await columnShapes(connection, target)
  const rename = twinRenamer(shapes.map(({ name }) => name))
  if (rename !== null) {
    inputs = await copies('twins', (chunks) => renameKeys(chunks, rename))
    fileSources = await importJson(inputs, context)
    shapes = await columnShapes(connection, target)
  }
  const keys = reprintedKeys(shapes, settings)
  if (keys.size > 0 && !(await isOneColumn(connection, target))) {
    inputs = await copies('texts', (chunks) => quoteValues(chunks, keys))
    fileSources = await importJson(inputs, context)
    shapes = await columnShapes(connection, target)
  }
  const leaves = shapes.flatMap((shape) => leavesOf(shape, target))
  const kinds = await findKinds(connection, leaves)
  const scans = imported.facts.map(({ scan }) => scan)
  let quoted: TableNotice[] = []
  if (
    scans.some(({ hasLongFraction }) => hasLongFraction) ||
    (scans.some(({ hasLongInteger }) => hasLongInteger) &&
      (await mayRoundIntegers(connection, leaves)))
  ) {
    const documents = leaves.filter(({ type, path }) => type === 'JSON' && !kinds.has(path))
    const before = await countQuotes(connection, documents)
    fileSources = await importJson(await copies('quoted', quoteNumbers), context)
    quoted = await quotedNumberNotices(connection, target, before)
  }
  const nonRecords = await nonRecordNotices(connection, target)
  const settled = await settleTypes({ connection, target, settings, kinds, fileSources })
  return { ...settled, notices: [...nonRecords, ...quoted, ...settled.notices] }
}

function cutNotices({ input, scan }: JsonFacts, { isLog }: ReadContext): TableNotice[] {
  const { file, isCut } = input
  return isCut ? [incompleteLine(file.name, scan.lineEnds + 1, isLog?.(file.path) === true)] : []
}

/** The state that a later read needs to resume at the end of a file of JSON lines. */
export interface JsonResume {
  /** Position after the last line that was read. */
  readonly bytes: number
  readonly lines: number
  readonly leaves: readonly LeafEvidence[]
  readonly fingerprint: string
}

/** Returns null for a file whose next bytes may change the meaning of its last line. */
export async function resumeJson(
  file: SourceFile,
  { bytes, lines, leaves }: Omit<JsonResume, 'fingerprint'>,
): Promise<string | null> {
  const handle = await open(file.path)
  try {
    const print = await fingerprint(handle, 'utf-8', bytes)
    return print === null
      ? null
      : JSON.stringify({ bytes, lines, leaves, fingerprint: print } satisfies JsonResume)
  } finally {
    await handle.close()
  }
}
