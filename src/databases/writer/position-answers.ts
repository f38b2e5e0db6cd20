/** Answers the questions of wire/position.ts about the local copy. */
import type { Database } from '../database.ts'
import { ReplicatedEngine } from '../replication/replicated-engine.ts'
import { CARRY, decodeSettingsQuestion, DEFAULTS_STAMP, encodeDefaults } from './wire/defaults.ts'
import {
  COMMITTED,
  decodeCommitQuestion,
  encodeCommits,
  encodeSighting,
  encodeStandbys,
  FATE,
  NO_POSITION,
  OPEN,
  OVERDUE,
  POSITION_BYTES_MAX,
  SHOWN,
  SIGHTING,
  STALENESS,
  STANDBYS,
  UNSENT,
} from './wire/position.ts'

export async function answerAbout(database: Database, about: string | null): Promise<string> {
  const [{ local }, { positions }] = [database, database.reads]
  if (about === null) return (await local?.engine.failover?.position()) ?? ''
  if (about === SHOWN)
    return (await positions.shownHere()) ?? (positions.isOverdueHere ? OVERDUE : NO_POSITION)
  if (about === COMMITTED) return (await positions.committedHere()) ?? NO_POSITION
  if (about === SIGHTING) return encodeSighting(await database.reads.outage.sighting())
  if (about === STANDBYS) return encodeStandbys((await local?.standbys()) ?? null)
  if (about === OPEN) {
    const engine = local?.engine instanceof ReplicatedEngine ? local.engine.replica.engine : null
    // The copy reports why its file does not open.
    return (
      (await engine?.open().then(
        () => OPEN,
        () => NO_POSITION,
      )) ?? NO_POSITION
    )
  }
  const settings = decodeSettingsQuestion(about)
  if (settings?.kind === CARRY)
    return (await local?.defaults?.carry(settings.names)) === true ? CARRY : NO_POSITION
  if (settings !== null) {
    const defaults = (await local?.defaults?.read(settings.names)) ?? null
    return defaults === null ? NO_POSITION : encodeDefaults(defaults, POSITION_BYTES_MAX)
  }
  if (about.startsWith(DEFAULTS_STAMP)) return (await local?.defaults?.stamp()) ?? NO_POSITION
  if (about.startsWith(FATE)) return (await local?.fateOf(about.slice(FATE.length))) ?? 'unknown'
  if (about.startsWith(STALENESS)) {
    const ageMs = (await local?.measureStaleness(Number(about.slice(STALENESS.length)))) ?? null
    return ageMs === null ? NO_POSITION : String(Math.ceil(ageMs))
  }
  const question = decodeCommitQuestion(about)
  if (question !== null) return encodeCommits((await local?.commitsFor(question)) ?? null)
  const hasReached = await local?.reaches(about)
  return hasReached === true ? about : hasReached === null ? UNSENT : NO_POSITION
}
