/** Finds a state in an archive, and writes it as a file. It needs no node. */
import prettyBytes from 'pretty-bytes'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { type WriteOptions, writeState } from '../replication/backups/write-state.ts'
import { archiveError, DamagedObject } from './archive-error.ts'
import { timeText } from './archive-text.ts'
import { ArchivedHistory, type Manifest, sizeOf, type Survey } from './history.ts'
import { type Span, spansBefore, statesOf } from './moments.ts'
import type { ObjectStore } from './stores/object-store.ts'
import { firstWhole, laterThan } from './whole-states.ts'

/** Without a sign of damage, an error reads at most 64 MiB of each state that it names. */
const SAMPLED_BLOCKS = 256

export interface Wanted {
  /** The id of a history, or the name of a database. */
  readonly history?: string | undefined
  /** Absent: the newest state. */
  readonly wallMs?: number | undefined
}

export interface RestoredView {
  readonly path: string
  readonly history: string
  readonly state: number
  /** The file has no commit after this time. */
  readonly wallMs: number
  /** The last time at which the primary reported to the archive. */
  readonly archivedUntilMs: number
  readonly bytes: number
  /** Reasons why another state may have been meant. */
  readonly warnings: readonly string[]
}

/** The states that one history has for the wanted moment. */
interface Finding extends Survey {
  /** The best first. There are several only if a clock has passed the moment twice. */
  readonly matches: readonly Manifest[]
  /** The last state before the moment, even if a gap lies between them. */
  readonly before?: Span | undefined
}

/** @throws MeshError ERR_ARCHIVE, ERR_DATABASE_PATH */
export async function restore(
  store: ObjectStore,
  wanted: Wanted,
  options: Omit<WriteOptions, 'database'>,
): Promise<RestoredView> {
  const findings = await find(store, wanted)
  const finding = await choose(store, wanted, findings)
  const { history, head, numbers, lastNumber, matches, currentMs } = finding
  const warnings = [
    ...matches
      .slice(1)
      .map(
        ({ wallMs }) =>
          `The primary's clock was set back, so --at ${timeText(wallMs)} may be the state of this moment instead.`,
      ),
    ...findings
      .filter(isUnreadable)
      .map((one) => `The history ${one.history.id} has lost all its states.`),
  ]
  const write = async (number: number): Promise<RestoredView> => {
    const manifest = await history.manifest(number)
    const { state, names } = await history.contents(manifest)
    await writeState(
      () =>
        Promise.resolve({ state, fetch: ({ hash }) => history.block(names.get(hash) as string) }),
      { ...options, database: history.database },
    )
    return {
      path: options.path,
      history: history.id,
      state: number,
      wallMs: manifest.wallMs,
      archivedUntilMs: currentMs,
      bytes: sizeOf(manifest),
      warnings,
    }
  }
  const number = wanted.wallMs === undefined ? lastNumber : (matches[0] as Manifest).number
  try {
    return await write(number)
  } catch (error) {
    if (!(error instanceof DamagedObject)) throw error
    const whole = await firstWhole(history, [
      ...numbers.filter((one) => one < number).reverse(),
      ...laterThan(number, numbers),
    ])
    // States after the head were unfinished when the archive was copied, or when its host died.
    if (wanted.wallMs !== undefined || whole === null || whole.number < (head?.number ?? Infinity))
      throw withMoments(error, whole ? [flagsOf(findings, finding, whole.wallMs)] : [])
    warnings.push(`This is the last whole state. A later one is unfinished: ${error.message}.`)
    return { ...(await write(whole.number)), archivedUntilMs: whole.wallMs }
  }
}

/** @throws MeshError ERR_ARCHIVE if there is none */
export async function historiesIn(store: ObjectStore, name?: string): Promise<ArchivedHistory[]> {
  const histories = await ArchivedHistory.list(store, name)
  if (histories.length > 0) return histories
  throw archiveError(
    `${store.url} has no archive${name === undefined ? '' : ` of ${name}`}`,
    'Give the URL that the database has as its setting archive.',
  )
}

async function find(store: ObjectStore, wanted: Wanted): Promise<Finding[]> {
  const histories = await historiesIn(store, wanted.history)
  const databases = new Set(histories.map(({ database }) => database))
  if (databases.size > 1)
    throw archiveError(
      `${store.url} has several databases: ${[...databases].join(', ')}`,
      'Choose one with --history.',
    )
  const { wallMs } = wanted
  const findings: Finding[] = []
  for (const history of histories) {
    const survey = await history.survey()
    if (wallMs === undefined)
      findings.push({ ...survey, matches: survey.newest ? [survey.newest] : [] })
    else {
      const spans = await spansBefore(survey, wallMs)
      findings.push({ ...survey, matches: statesOf(spans, wallMs), before: spans[0] })
    }
  }
  return findings
}

/** Never guesses between histories: the latest may be an empty replacement of the lost database. */
async function choose(
  { url }: ObjectStore,
  { wallMs }: Wanted,
  findings: readonly Finding[],
): Promise<Finding> {
  const found = findings.filter(({ matches }) => matches.length > 0)
  if (found.length > 1) {
    const choices = found.map(
      ({ history, matches, currentMs }) =>
        `${history.id} (${prettyBytes(sizeOf(matches[0] as Manifest))}, until ${timeText(currentMs)})`,
    )
    throw archiveError(
      `${url} has several histories: ${choices.join(', ')}`,
      'Choose one with --history. rdb archive:list shows their moments.',
    )
  }
  if (found[0] !== undefined) return found[0]
  if (wallMs !== undefined && findings.some(({ newest }) => newest !== null))
    throw await uncoveredError(url, wallMs, findings)
  // Reading the lost state throws an error that names it.
  for (const { history, lastNumber } of findings.filter(isUnreadable))
    await history.manifest(lastNumber)
  throw archiveError(`${url} has no whole state yet`, 'rdb status at the primary says why.')
}

async function uncoveredError(
  url: string,
  wallMs: number,
  findings: readonly Finding[],
): Promise<MeshError> {
  const facts = [`${url} does not cover ${timeText(wallMs)}`]
  const moments: string[] = []
  for (const finding of findings) {
    const { history, numbers, before } = finding
    const number = before?.manifest.number ?? 0
    const isDamaged = before?.isNextLost === true
    if (isDamaged)
      await history.manifest(number + 1).catch((error: unknown) => facts.push(errorMessage(error)))
    for (const side of [
      numbers.filter((one) => one <= number).reverse(),
      laterThan(number, numbers),
    ]) {
      const whole = await firstWhole(history, side, isDamaged ? Infinity : SAMPLED_BLOCKS)
      if (whole === null) continue
      const nearMs = whole.number === before?.manifest.number ? before.untilMs : whole.wallMs
      moments.push(flagsOf(findings, finding, nearMs))
    }
  }
  const endMs = Math.max(...findings.flatMap((one) => [one.currentMs, one.newest?.wallMs ?? 0]))
  const error = { message: facts.join(': '), details: {} }
  return withMoments(error, moments.sort(), ` The archive ends at ${timeText(endMs)}.`)
}

function withMoments(
  { message, details }: Pick<MeshError, 'message' | 'details'>,
  moments: readonly string[],
  more = '',
): MeshError {
  const nextStep =
    moments.length === 0
      ? 'No state of this history is whole. Put back the objects that rdb archive:verify names.'
      : `Restore a moment near it: ${moments.join(' or ')}.${more}`
  return new MeshError('ERR_ARCHIVE', message, { nextStep, details })
}

function flagsOf(all: readonly Finding[], { history }: Finding, wallMs: number): string {
  return `--at ${timeText(wallMs)}${all.length > 1 ? ` --history ${history.id}` : ''}`
}

function isUnreadable({ newest, lastNumber }: Survey): boolean {
  return newest === null && lastNumber > 0
}
