/** Makes a view of the Parquet files that the log of a Delta table calls live. */
import { statSync } from 'node:fs'
import { dirname, posix } from 'node:path'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import type { TableColumn } from '../../file-tables.ts'
import { partitionValue, type PartitionColumn } from '../columns/partition-types.ts'
import { fileError } from '../file-error.ts'
import { columnShapes } from '../json/json-types.ts'
import { checkedPath } from '../tables/table-errors.ts'
import type { ReadFiles, SourceFile } from '../types.ts'
import { type DeltaState, replayLog, RESTORE_LOG } from './delta-log.ts'
import { deltaColumns } from './delta-schema.ts'
import { zonesOf } from './instants.ts'
import { createView, parquetScan, readingParquet, surveyParquet } from './parquet-files.ts'
import { wideDecimalNotices } from './parquet-types.ts'

/**
 * Reader features that need nothing of this reader, or whose use shows in the log: in a file's
 * deletion vector, the mode of column mapping, a checkpoint's sidecars or a column's type.
 */
const KNOWN_FEATURES = new Set([
  'timestampNtz',
  'vacuumProtocolCheck',
  'deletionVectors',
  'columnMapping',
  'v2Checkpoint',
  'variantType',
])
const READER_VERSION_MAX = 3
const EXPORT =
  'Export the table to plain Parquet files with the program that writes it, and serve those.'

/** @param log the files of the log that make up its newest version */
export const viewDelta: ReadFiles = async (log, context) => {
  const [first] = log as [SourceFile]
  const file = posix.dirname(first.name)
  const state = await replayLog(log, context)
  const { metaData, protocol } = state
  if (!metaData || !protocol)
    throw fileError({ file }, 'the Delta log has no schema or no protocol.', RESTORE_LOG)
  const feature = unsupportedFeature(state)
  if (feature !== null)
    throw fileError({ file }, `the Delta table uses ${feature}, which is not supported.`, EXPORT)
  const columns = columnsOf(file, metaData.schemaString)
  const live = [...state.files.values()].sort((a, b) => (a.path < b.path ? -1 : 1))
  const files = live.map(({ path }) => dataFile(first, decodeURIComponent(path)))
  const partitions = columns
    .filter(({ name }) => metaData.partitionColumns?.includes(name))
    .map(({ name, type }): PartitionColumn => {
      const values = live.map(({ partitionValues }) => partitionText(partitionValues?.[name], type))
      return { name, type, values }
    })
  return await readingParquet(files.length === 0 ? log : files, async () => {
    const nulls = columns.map(({ name, type }) => `CAST(NULL AS ${type}) AS ${sqlIdentifier(name)}`)
    const declared = await columnShapes(context.connection, `(SELECT ${nulls.join(', ')})`)
    const survey = await surveyParquet(context.connection, files, zonesOf(declared))
    const scan = parquetScan(files, survey, partitions)
    const values = columns.map(({ name, type }) => {
      const partition = partitions.find((other) => other.name === name)
      const stored = survey.columns.find((other) => other.name.toLowerCase() === name.toLowerCase())
      const cell = sqlIdentifier(name)
      const value =
        partition !== undefined && files.length > 0
          ? scan.fileNumber === null
            ? cell
            : partitionValue(partition, scan.fileNumber)
          : stored === undefined
            ? 'NULL'
            : cell
      return `CAST(${value} AS ${type}) AS ${cell}`
    })
    const from = files.length === 0 ? 'WHERE false' : `FROM ${scan.sql}`
    return {
      ...(await createView(context, `SELECT ${values.join(', ')} ${from}`)),
      rows: survey.rows,
      notices: wideDecimalNotices(survey),
      dataBytes: files.reduce((sum, { path }) => sum + statSync(path).size, 0),
    }
  })
}

function unsupportedFeature({ files, metaData, protocol, hasSidecars }: DeltaState): string | null {
  const version = protocol?.minReaderVersion ?? 1
  if (version > READER_VERSION_MAX) return `reader version ${version}`
  const unknown = protocol?.readerFeatures?.find((feature) => !KNOWN_FEATURES.has(feature))
  if (unknown !== undefined) return `the reader feature ${unknown}`
  if ((metaData?.configuration?.['delta.columnMapping.mode'] ?? 'none') !== 'none')
    return 'column mapping (columnMapping)'
  if (hasSidecars) return 'checkpoints with sidecars (v2Checkpoint)'
  const added = [...files.values()]
  if (added.some(({ deletionVector }) => deletionVector?.pathOrInlineDv))
    return 'deletion vectors (deletionVectors)'
  const outside = added.find(({ path }) => /^(?:[a-z][a-z0-9+.-]*:)?\//i.test(path))
  return outside === undefined ? null : `absolute paths such as ${outside.path}`
}

function columnsOf(file: string, schemaString: string): TableColumn[] {
  try {
    return deltaColumns(schemaString)
  } catch (error) {
    const problem = `the schema of the Delta table cannot be read: ${(error as Error).message}`
    throw fileError({ file }, problem, EXPORT, error)
  }
}

/** @throws MeshError ERR_TABLE_FILE when the file is missing, or outside the table's folder */
function dataFile(logFile: SourceFile, relative: string): SourceFile {
  const name = posix.join(logFile.name, '../..', relative)
  try {
    return { name, path: checkedPath(dirname(dirname(logFile.path)), relative), partitions: {} }
  } catch (error) {
    const problem = `the Delta log lists this file, but ${(error as Error).message}`
    throw fileError({ file: name }, problem, RESTORE_LOG, error)
  }
}

/** The log writes null as an empty text, and instants without a zone in UTC. */
function partitionText(value: string | null | undefined, type: string): string | null {
  if (value === undefined || value === null || value === '') return null
  return type.endsWith('ZONE') && !/(?:Z|[+-]\d\d:\d\d)$/.test(value) ? `${value}+00` : value
}
