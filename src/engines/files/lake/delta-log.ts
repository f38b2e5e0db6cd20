/** Replays the log of a Delta table, to find its live files, its schema and its protocol. */
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import duckdb from '@duckdb/node-bindings'
import * as z from 'zod'
import { strings } from '../../duckdb/raw-database.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { fileError } from '../file-error.ts'
import { sqlPath } from '../sql-path.ts'
import type { ReadContext, SourceFile } from '../types.ts'

const texts = z.record(z.string(), z.string().nullable())
const deletionVector = z
  .object({ pathOrInlineDv: z.string().nullish(), offset: z.number().nullish() })
  .nullish()
const actionSchema = z.object({
  add: z.object({ path: z.string(), partitionValues: texts.nullish(), deletionVector }).nullish(),
  remove: z.object({ path: z.string(), deletionVector }).nullish(),
  metaData: z
    .object({
      schemaString: z.string(),
      partitionColumns: z.array(z.string()).nullish(),
      configuration: texts.nullish(),
    })
    .nullish(),
  protocol: z
    .object({ minReaderVersion: z.number(), readerFeatures: z.array(z.string()).nullish() })
    .nullish(),
  sidecar: z.object({ path: z.string() }).nullish(),
})

type Action = z.infer<typeof actionSchema>

export interface DeltaState {
  /** The live files, by their path and deletion vector. */
  readonly files: Map<string, NonNullable<Action['add']>>
  metaData: Action['metaData']
  protocol: Action['protocol']
  /** Whether the checkpoint keeps its files in further files, which are not read. */
  hasSidecars: boolean
}

export const RESTORE_LOG = 'Copy the whole table again from its source, with its _delta_log.'

/**
 * @param log the parts of a checkpoint, then the commits in their order
 * @throws MeshError ERR_TABLE_FILE
 */
export async function replayLog(
  log: readonly SourceFile[],
  { connection, signal }: ReadContext,
): Promise<DeltaState> {
  const state: DeltaState = { files: new Map(), metaData: null, protocol: null, hasSidecars: false }
  for (const { path, name } of log) {
    signal.throwIfAborted()
    const isCommit = name.endsWith('.json')
    try {
      const lines = isCommit
        ? createInterface({ input: createReadStream(path), crlfDelay: Infinity })
        : await checkpointLines(connection, path)
      const actions: Action[] = []
      for await (const line of lines)
        if (line.trim() !== '') actions.push(actionSchema.parse(JSON.parse(line)))
      if (actions.length === 0) throw new Error('it is empty')
      // The removals in a checkpoint only record files that may be vacuumed.
      for (const { remove } of isCommit ? actions : []) if (remove) state.files.delete(key(remove))
      for (const action of actions) apply(state, action)
    } catch (error) {
      const why =
        error instanceof z.ZodError
          ? `${error.issues[0]?.path.join('.')} is not valid`
          : readFailure(error).message
      throw fileError({ file: name }, `the Delta log is damaged: ${why}`, RESTORE_LOG, error)
    }
  }
  return state
}

function apply(state: DeltaState, { add, metaData, protocol, sidecar }: Action): void {
  if (add) state.files.set(key(add), add)
  state.metaData = metaData ?? state.metaData
  state.protocol = protocol ?? state.protocol
  if (sidecar) state.hasSidecars = true
}

function key({ path, deletionVector: vector }: NonNullable<Action['remove']>): string {
  return JSON.stringify([decodeURIComponent(path), vector?.pathOrInlineDv, vector?.offset])
}

/** Returns the actions of a checkpoint as the lines of a commit, without their statistics. */
async function checkpointLines(connection: duckdb.Connection, path: string): Promise<string[]> {
  const unused = '{"add": {"stats": null, "stats_parsed": null}}'
  const sql = `SELECT CASE WHEN json_type(line, '$.add') = 'OBJECT'
      THEN json_merge_patch(line, '${unused}') ELSE line END::VARCHAR
    FROM (SELECT to_json(entry) AS line
      FROM read_parquet(${sqlPath(path)}, hive_partitioning = false) entry)`
  return (await strings(await duckdb.query(connection, sql))).flat()
}
