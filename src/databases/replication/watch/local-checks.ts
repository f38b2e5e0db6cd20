/** Hashes the local copy afresh for `rdb db:verify`, whichever node runs the command. */
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError } from '../../../base/errors.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { type Clock, pause, type Timer, waitAtMost } from '../../../base/time/clock.ts'
import type { QueryEngine } from '../../../engines/engine.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import type { Databases } from '../../databases.ts'
import { blockRange } from '../core/blocks.ts'
import { type BlockPlace, bytesOf, placesOf, type State } from '../core/state.ts'
import { followError, SourceFault } from '../follow-error.ts'
import type { Follower } from '../follower/follower.ts'
import { hashOf } from '../hashes.ts'
import { replicaOf } from '../open-replication.ts'
import type { Replica } from '../replica.ts'
import type { Source } from '../source/source.ts'
import type { Answers, Findings, Question } from './wire.ts'

export interface LocalChecksDeps {
  readonly databases: Pick<Databases, 'get'>
  readonly signal: AbortSignal
  readonly clock: Clock
}

interface Work {
  doneBytes: number
  totalBytes: number
  readonly signal: AbortSignal
  readonly clock: Clock
}

interface Job {
  readonly work: Work
  readonly findings: Promise<Findings>
  readonly end: () => void
  expiry: Timer | null
}

const JOBS_MAX = 8
/** A check ends when nobody has asked about it for this long. */
const ABANDONED_MS = 15_000
const HOLD_MS = 500
const BLOCKS_AT_ONCE = 3
const NAMED_MAX = 5
const TABLES_MAX = 5_000
const POLL_MS = 100
/** Tries to find a moment without a write, and to get the digests of tables. */
const QUIET_TRIES = 30
const DIGEST_TRIES = 100

export class LocalChecks {
  readonly #deps: LocalChecksDeps
  readonly #jobs = new Map<string, Job>()

  constructor(deps: LocalChecksDeps) {
    this.#deps = deps
  }

  /** @throws MeshError */
  async check(question: Extract<Question, { type: 'check' }>): Promise<Answers['check']> {
    const { clock } = this.#deps
    const job = this.#jobs.get(question.id) ?? this.#begin(question)
    job.expiry?.cancel()
    job.expiry = clock.setTimer(ABANDONED_MS, job.end)
    const answer: Pick<Answers['check'], 'findings'> = { findings: null }
    const ended = job.findings.then((findings) => {
      answer.findings = findings
    })
    await waitAtMost(clock, HOLD_MS, ended).catch((error: unknown) => {
      job.end()
      throw error
    })
    if (answer.findings !== null) job.end()
    return { doneBytes: job.work.doneBytes, totalBytes: job.work.totalBytes, ...answer }
  }

  states({ database }: { readonly database: string }): Answers['states'] {
    const { source, follower } = replicaOf(this.#deps.databases.get(database)) ?? {}
    const served = follower?.store.served?.state
    const states = source?.recent ?? (served === undefined ? [] : [served])
    return {
      states: states.map(({ stamp: { identity, run, sequence }, digest }) => ({
        identity,
        run,
        sequence,
        digest,
      })),
      isRefusing: follower?.isRefusing ?? false,
      problem: follower?.problem?.message ?? null,
    }
  }

  #begin({ database: name, id, withTables }: Extract<Question, { type: 'check' }>): Job {
    const { databases, clock } = this.#deps
    const database = databases.get(name)
    const replica = replicaOf(database)
    const engine = database.local?.engine
    if (replica === null || engine === undefined)
      throw followError(`it has no files of ${name}`, 'Run the command again.')
    if (this.#jobs.size >= JOBS_MAX)
      throw new MeshError('ERR_OVERLOADED', `${JOBS_MAX} checks of copies run there already`)
    const ending = new AbortController()
    const signal = anySignal([ending.signal, this.#deps.signal])
    const work = { doneBytes: 0, totalBytes: 0, signal, clock }
    const findings = checkFiles(replica, work).then(async (found) => ({
      ...found,
      tables: withTables ? await digestTables(engine, work) : null,
    }))
    const end = (): void => {
      job.expiry?.cancel()
      this.#jobs.delete(id)
      ending.abort()
    }
    const job: Job = { work, findings, end, expiry: null }
    this.#jobs.set(id, job)
    // The next question gets the error.
    findings.catch(() => undefined)
    return job
  }
}

async function checkFiles(replica: Replica, work: Work): Promise<Omit<Findings, 'tables'>> {
  const { source, follower } = replica
  if (source !== null)
    return await checkSource(source, () => replica.gate.running > 0, work).catch(
      (error: unknown) => {
        if (!(error instanceof SourceFault) || source.description.kind !== 'duckdb') throw error
        return { damaged: [source.description.root], skipped: 0 }
      },
    )
  const damaged = follower === null ? [] : await checkFollower(follower, work)
  return { damaged: damaged.slice(0, NAMED_MAX), skipped: 0 }
}

/** Returns the blocks that fail the test. */
async function failing(
  { description, files }: State,
  work: Work,
  isRight: (place: BlockPlace) => Promise<boolean>,
): Promise<BlockPlace[]> {
  const failed: BlockPlace[] = []
  work.totalBytes = bytesOf(files)
  await inParallel(placesOf(files), BLOCKS_AT_ONCE, async (place) => {
    work.signal.throwIfAborted()
    if (!(await isRight(place))) failed.push(place)
    const { file, index } = place
    work.doneBytes += blockRange(description, file, files.get(file)?.size ?? 0, index).length
  })
  return failed
}

/** Each block is compared with the state that is served when its turn comes. */
async function checkFollower({ guard, store }: Follower, work: Work): Promise<readonly string[]> {
  const state = store.served?.state
  if (state === undefined) return []
  const changed = await guard.sweep()
  if (changed.length > 0) return changed
  return filesOf(await failing(state, work, (place) => guard.check(place)))
}

/**
 * A block that differs from its hash is damaged only if no write explains it: none was running when
 * the block was read, and a state that was taken afterwards still has that hash. The new bytes do
 * not become a state, since followers may hold the last good copy.
 */
async function checkSource(
  source: Source,
  isWriting: () => boolean,
  work: Work,
): Promise<Omit<Findings, 'tables'>> {
  const hashIn = (state: State | null, { file, index }: BlockPlace): string | undefined =>
    state?.files.get(file)?.hashes[index]
  const matches = async (place: BlockPlace, state: State | null): Promise<boolean> => {
    const hash = hashIn(state, place)
    if (hash === undefined || source.isHeldBack(place.file)) return true
    const bytes = await source.readBlock(place, hash)
    return bytes !== null && hashOf(bytes) === hash
  }
  const afresh = (): Promise<State> => {
    source.handleChange()
    return source.latest()
  }
  let doubted = await failing(await afresh(), work, (place) => matches(place, source.state))
  const damaged: BlockPlace[] = []
  for (let tries = 0; doubted.length > 0 && tries < QUIET_TRIES; tries++) {
    const before = await afresh()
    const read: Array<{ readonly place: BlockPlace; readonly wasWriting: boolean }> = []
    for (const place of doubted) {
      work.signal.throwIfAborted()
      if (!(await matches(place, before))) read.push({ place, wasWriting: isWriting() })
    }
    const after = await afresh()
    doubted = []
    for (const { place, wasWriting } of read)
      if (hashIn(after, place) === hashIn(before, place))
        (wasWriting ? doubted : damaged).push(place)
    if (doubted.length > 0) await pause(work.clock, POLL_MS, work.signal)
  }
  return { damaged: filesOf(damaged).slice(0, NAMED_MAX), skipped: doubted.length }
}

function filesOf(places: readonly BlockPlace[]): string[] {
  return [...new Set(places.map(({ file }) => file))]
}

/** Makes the engine read every table. A digest stays null if it does not come in time. */
async function digestTables(engine: QueryEngine, work: Work): Promise<Findings['tables']> {
  const { signal, clock } = work
  let reports = (await engine.tables?.()) ?? []
  if (reports.length > TABLES_MAX) return null
  for (const { name } of reports.filter(({ files }) => files.length > 0))
    try {
      const sql = `SELECT count(*) FROM ${sqlIdentifier(name)}`
      const { batches } = await engine.execute({ sql, parameters: [], signal })
      await batches[Symbol.asyncIterator]().return?.()
    } catch (error) {
      // The table has no digest then, and is named as not compared.
      if (!(error instanceof MeshError)) throw error
    }
  for (let tries = 0, isDone = false; !isDone && tries < DIGEST_TRIES; tries++) {
    if (tries > 0) await pause(clock, POLL_MS, signal)
    signal.throwIfAborted()
    const isRead = ((await engine.tableDigests?.()) ?? null) !== null
    reports = (await engine.tables?.()) ?? []
    const isPending = ({ state, files, digest }: (typeof reports)[number]): boolean =>
      digest === null && state !== 'failed' && (files.length > 0 || !isRead)
    isDone = !reports.some(isPending)
  }
  return reports.map(({ name, rows, digest }) => ({ name, rows, digest }))
}
