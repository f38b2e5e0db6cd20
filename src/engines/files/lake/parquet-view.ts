/**
 * Parquet files are read in place: their table is a view. The view is recreated when a file
 * changes, so that columns and partitions are found once, not with each query.
 */
import { selectWithPartitions } from '../columns/partition-columns.ts'
import { partitionColumns } from '../columns/partition-types.ts'
import type { ReadFiles } from '../types.ts'
import { withPeriods } from './pandas-periods.ts'
import { createView, parquetScan, readingParquet, surveyParquet } from './parquet-files.ts'
import { typeNotices, wideDecimalNotices } from './parquet-types.ts'

export const viewParquet: ReadFiles = (files, context) =>
  readingParquet(files, async () => {
    const { connection } = context
    const survey = await surveyParquet(connection, files)
    const partitions = partitionColumns(files)
    const { sql: source, fileNumber } = parquetScan(files, survey, partitions)
    const { query, notices } =
      fileNumber === null
        ? { query: `FROM ${source}`, notices: [] }
        : await selectWithPartitions(connection, { ...survey, source, fileNumber }, partitions)
    const periods = await withPeriods(query, survey, context)
    return {
      ...(await createView(context, periods.query)),
      rows: survey.rows,
      notices: [
        ...notices,
        ...periods.notices,
        ...wideDecimalNotices(survey),
        ...(await typeNotices(connection, survey)),
      ],
    }
  })
