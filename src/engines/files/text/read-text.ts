/** Reads text files of any dialect and encoding into one table, with types from all their rows. */
import { stat } from 'node:fs/promises'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import { runStatement } from '../../duckdb/raw-database.ts'
import { accessError, fileError } from '../file-error.ts'
import { resumeText } from './text-resume.ts'
import { openTextSource, type TextSource } from './text-source.ts'
import { createTable, insertError, insertRows, planTable } from './text-table.ts'
import type { ReadFiles, ReadContext, ReadTable, SourceFile } from '../types.ts'

/** Share of the time that finding the types takes. */
const FINDING_SHARE = 0.4

export const readTextFiles: ReadFiles = (files, context) =>
  interruptible(context.connection, context.signal, async () => {
    // Rows appended during the read could be imported in part, so retry with whole lines only.
    const table = (await read(files, context, false)) ?? (await read(files, context, true))
    if (table !== null) return table
    throw fileError(
      { file: files.map(({ name }) => name).join(', ') },
      'the text changes while it is read.',
      'Write a new file beside it and rename that.',
    )
  })

/** Returns null, and drops the table, when a file changed during the read. */
async function read(
  files: readonly SourceFile[],
  context: ReadContext,
  isGrowing: boolean,
): Promise<ReadTable | null> {
  const { onProgress } = context
  const sources: TextSource[] = []
  for (const file of files) {
    sources.push(await openTextSource(file, context, isGrowing))
    onProgress((FINDING_SHARE * sources.length) / files.length)
  }
  const plan = await planTable(files, sources, context)
  await createTable(plan, context)
  let rows = 0
  for (const [index, file] of files.entries()) {
    const source = sources[index] as TextSource
    const values = plan.values[index] ?? []
    try {
      rows += await insertRows(source.sql, values, context)
    } catch (error) {
      throw await insertError(error, file, source, plan, values, context)
    }
    onProgress(FINDING_SHARE + ((1 - FINDING_SHARE) * (index + 1)) / files.length)
  }
  for (const [index, file] of files.entries()) {
    if (await isUnchanged(file, sources[index] as TextSource, isGrowing)) continue
    await runStatement(context.connection, `DROP TABLE ${context.target}`)
    return null
  }
  const [source] = sources
  return {
    columns: plan.columns.map(({ name, type }) => ({ name, type })),
    rows,
    encodings: [...new Set(sources.map(({ encoding }) => encoding))],
    notices: [...plan.notices, ...sources.flatMap(({ notices }) => notices)],
    resume: source === undefined || sources.length > 1 ? null : resumeText(source),
  }
}

async function isUnchanged(
  { path, name }: SourceFile,
  { fileBytes }: TextSource,
  isGrowing: boolean,
): Promise<boolean> {
  try {
    const { size } = await stat(path)
    return isGrowing ? size >= fileBytes : size === fileBytes
  } catch (error) {
    throw accessError(name, error)
  }
}
