/**
 * `incidents.json`: the incidents that may be open at PagerDuty, so that a node resolves them after
 * a restart. Receivers are named by their mark, because their URLs hold keys.
 */
import { join } from 'node:path'
import { errorMessage } from '../../base/errors.ts'
import { areTexts, readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import { isMapping } from '../../base/json-fields.ts'
import type { Log } from '../../base/log.ts'
import { ALERT_RULES } from './core/rules.ts'
import type { Incident } from './incidents.ts'

const fileName = 'incidents.json'
const bytesMax = 32 << 20

/** Incidents by the mark of their receiver. */
export type IncidentsByReceiver = Readonly<Record<string, readonly Incident[]>>

export interface IncidentStore {
  /** The incidents that the previous run left. */
  readonly restored: IncidentsByReceiver
  /** Stores what `current` returns when the write begins. Logs a failure, and never rejects. */
  save(current: () => IncidentsByReceiver): Promise<void>
}

/** Ignores a damaged file with a warning. Never throws. */
export async function openIncidentsFile(dataDir: string, log: Log): Promise<IncidentStore> {
  const path = join(dataDir, fileName)
  const restored = await readJsonFile(path, {
    bytesMax,
    read: ({ receivers }) =>
      isMapping(receivers) &&
      Object.values(receivers).every((list) => Array.isArray(list) && list.every(isIncident))
        ? (receivers as IncidentsByReceiver)
        : null,
    nextStep: 'Delete it, and resolve old incidents at PagerDuty by hand.',
  }).catch((error: unknown) => {
    log.warn({ err: error }, `${fileName} is ignored: ${errorMessage(error)}`)
    return null
  })
  let written = Promise.resolve()
  let isQueued = false
  const write = async (current: () => IncidentsByReceiver): Promise<void> => {
    isQueued = false
    try {
      await writeJsonFile(path, { receivers: current() })
    } catch (error) {
      log.warn(
        { err: error },
        `incidents at PagerDuty may stay open after a restart: ${errorMessage(error)}`,
      )
    }
  }
  return {
    restored: restored ?? {},
    // One write runs at a time, and at most one waits.
    save: (current) => {
      if (!isQueued) written = written.then(() => write(current))
      isQueued = true
      return written
    },
  }
}

function isIncident(value: unknown): value is Incident {
  if (!isMapping(value) || typeof value['isPosted'] !== 'boolean' || !isMapping(value['alert']))
    return false
  const { rule, dedupKey, subject, severity, summary, sinceWallMs } = value['alert']
  return (
    typeof rule === 'string' &&
    Object.hasOwn(ALERT_RULES, rule) &&
    areTexts([dedupKey, subject, severity, summary]) &&
    typeof sinceWallMs === 'number' &&
    !Number.isNaN(new Date(sinceWallMs).getTime())
  )
}
