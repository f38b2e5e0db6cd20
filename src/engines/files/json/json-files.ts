/** Reads JSON files, whether arrays, lines or single objects, into one table. */
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import type { TableNotice } from '../../file-tables.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import { strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { withPartitions } from '../columns/partition-columns.ts'
import { readBytes } from '../file-bytes.ts'
import { fileError } from '../file-error.ts'
import { findFault } from './json-check.ts'
import { type JsonFacts, JsonSurvey } from './json-facts.ts'
import { importJson } from './json-import.ts'
import { copyWithQuotes, convertInput, type JsonInput, openJsonInput } from './json-input.ts'
import { columnShapes, type Leaf, leavesOf } from './json-types.ts'
import type { ReadFiles, ReadContext, SourceFile } from '../types.ts'
import { fingerprint } from '../fingerprint.ts'

/** Bytes that are scanned before DuckDB starts, because values nested too deeply crash it. */
const AHEAD_BYTES = 64 * 2 ** 20
const LEGACY_ENCODING = 'windows-1252'
const NUMBERS = ['BIGINT', 'HUGEINT', 'DOUBLE']

export const readJsonFiles: ReadFiles = withPartitions(async (files, context) => {
  const { connection, target, scratchDir, settings } = context
  const inputs: JsonInput[] = []
  for (const [index, file] of files.entries())
    inputs.push(await openJsonInput(connection, file, join(scratchDir, `${index}.json`), settings))
  const imported = await importFiles(inputs, context)
  const { facts } = imported
  const notices = (await importExactNumbers(facts, context)) ?? imported.notices
  const described = await strings(await duckdb.query(connection, `DESCRIBE ${target}`))
  const [[rows] = []] = await strings(
    await duckdb.query(connection, `SELECT count(*) FROM ${target}`),
  )
  return {
    columns: described.map(([name = '', type = '']) => ({ name, type })),
    rows: Number(rows),
    encodings: [...new Set(facts.map(({ input }) => input.encoding))],
    notices: [...facts.flatMap(fileNotices), ...notices],
    resume: await resumeOf(facts),
  }
})

/** Returns the resume state for a single file of JSON lines; otherwise null. */
async function resumeOf([facts, ...others]: readonly JsonFacts[]): Promise<string | null> {
  if (facts === undefined || others.length > 0 || !facts.input.mayGrow) return null
  return facts.scan.hasWholeLines
    ? await resumeJson(facts.input.file, { bytes: facts.bytes, lines: facts.scan.lineEnds })
    : null
}

interface ImportedFiles {
  readonly facts: readonly JsonFacts[]
  readonly notices: readonly TableNotice[]
}

/** Imports the files, and returns the facts about the originals or copies that DuckDB read. */
async function importFiles(
  inputs: readonly JsonInput[],
  context: ReadContext,
): Promise<ImportedFiles> {
  const { connection, target, settings, signal, scratchDir } = context
  const survey = new JsonSurvey(inputs, signal)
  await survey.advance(AHEAD_BYTES)
  const failure = new AbortController()
  const [surveyed, imported] = await Promise.allSettled([
    survey.advance(Infinity).catch((error: unknown) => {
      failure.abort(error)
      throw error
    }),
    survey.isUtf8
      ? interruptible(connection, AbortSignal.any([signal, failure.signal]), () =>
          importJson(inputs, { connection, target, settings, numbers: new Set() }),
        )
      : [],
  ])
  if (surveyed.status === 'rejected') throw surveyed.reason
  if (!survey.isUtf8) {
    const readable = survey.facts.map(async ({ input, isUtf8 }, index) =>
      isUtf8
        ? input
        : await convertInput(input.file, join(scratchDir, `${index}-8.json`), LEGACY_ENCODING),
    )
    return await importFiles(await Promise.all(readable), context)
  }
  if (imported.status === 'rejected') throw await importError(imported.reason, inputs, signal)
  return { facts: survey.facts, notices: imported.value }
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

/**
 * Reads the files again, all numbers as text, when a DOUBLE would lose digits of some. Returns null
 * when there is no need.
 */
async function importExactNumbers(
  facts: readonly JsonFacts[],
  { connection, target, settings, scratchDir }: ReadContext,
): Promise<readonly TableNotice[] | null> {
  const hasLongFraction = facts.some(({ scan }) => scan.hasLongFraction)
  if (!hasLongFraction && !facts.some(({ scan }) => scan.hasLongInteger)) return null
  const leaves = (await columnShapes(connection, target)).flatMap((shape) =>
    leavesOf(shape, target),
  )
  const doubles = leaves.filter(({ type }) => type === 'DOUBLE')
  if (doubles.length === 0 || !(hasLongFraction || (await hasHuge(connection, doubles))))
    return null
  const copies = facts.map(({ input }, index) =>
    copyWithQuotes(input, join(scratchDir, `${index}-quoted.json`)),
  )
  const numbers = leaves.filter(({ type }) => NUMBERS.includes(type)).map(({ path }) => path)
  return await importJson(await Promise.all(copies), {
    connection,
    target,
    settings,
    numbers: new Set(numbers),
  })
}

/** Whether a DOUBLE column holds a number beyond the range of exact integers. */
async function hasHuge(connection: duckdb.Connection, doubles: readonly Leaf[]): Promise<boolean> {
  for (const { source, name } of doubles) {
    const cell = sqlIdentifier(name)
    const [[count] = []] = await strings(
      await duckdb.query(
        connection,
        `SELECT count(*) FROM ${source} WHERE isfinite(${cell}) AND abs(${cell}) >= ${Number.MAX_SAFE_INTEGER}`,
      ),
    )
    if (count !== '0') return true
  }
  return false
}

function fileNotices({ input, scan }: JsonFacts): TableNotice[] {
  const { name } = input.file
  const notice = { file: name, line: null, column: null }
  return [
    ...(input.isCut
      ? [
          {
            ...notice,
            kind: 'incomplete-line',
            message: `The last line of ${name} is not complete yet and was left out.`,
            nextStep: null,
            line: scan.lineEnds + 1,
          },
        ]
      : []),
    ...(input.encoding === LEGACY_ENCODING
      ? [
          {
            ...notice,
            kind: 'assumed-encoding',
            message: `${name} is not UTF-8 and was read as ${LEGACY_ENCODING}.`,
            nextStep: 'If letters look wrong, set encoding of the table.',
          },
        ]
      : []),
  ]
}

/** The state that a later read needs to resume at the end of a file of JSON lines. */
export interface JsonResume {
  /** Position after the last line that was read. */
  readonly bytes: number
  readonly lines: number
  readonly fingerprint: string
}

/** Returns null for a file whose next bytes may change the meaning of its last line. */
export async function resumeJson(
  file: SourceFile,
  { bytes, lines }: Pick<JsonResume, 'bytes' | 'lines'>,
): Promise<string | null> {
  const handle = await open(file.path)
  try {
    const print = await fingerprint(handle, 'utf-8', bytes)
    return print === null
      ? null
      : JSON.stringify({ bytes, lines, fingerprint: print } satisfies JsonResume)
  } finally {
    await handle.close()
  }
}
