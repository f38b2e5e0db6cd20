/**
 * Why reads avoid a copy whose host is not overloaded. Routes, the log and all views word it here.
 */
import { formatDuration } from '../../../base/core/duration-text.ts'

export type TroubleCode =
  | 'slow'
  | 'overdue'
  | 'frozen'
  | 'no-connection'
  | 'damaged'
  | 'failing'
  | 'no-memory'
  | 'no-disk'
  | 'behind'
  | 'other-settings'

export interface Trouble {
  readonly code: TroubleCode
  /** The time that a read took at the copy, or waited there. */
  readonly hereMs?: number
  /** The time of the same statement at another copy; absent until one has answered. */
  readonly elsewhereMs?: number
  /** The copy's error, without the values that its message may quote: "error XX001". */
  readonly error?: string
  /** The settings in which the copy differs from its primary. */
  readonly settings?: readonly string[]
}

/** A copy that the reads of a node have left for more than a moment. */
export interface AvoidedCopy {
  readonly database: string
  /** The PeerId of the copy's node, or the address of a listed server. */
  readonly peerId: string
  readonly name: string
  readonly code: TroubleCode
  /** Continues a sentence whose subject is the copy: "is damaged (…), so reads go to db2". */
  readonly reason: string
  readonly nextStep: string
  readonly sinceWallMs: number
}

interface Wording {
  /** Continues a sentence whose subject is the copy. */
  readonly says: string
  readonly nextStep: string
}

const WORDINGS: Readonly<Record<TroubleCode, Wording>> = {
  slow: {
    says: 'answers slowly',
    nextStep: 'Check its disk, its CPU limit, and the other queries that run there.',
  },
  overdue: {
    says: 'keeps reads waiting',
    nextStep: 'Check its locks and its disk, and whether its process is running.',
  },
  frozen: {
    says: 'does not respond',
    nextStep: 'Check whether its process or its host is stopped, or is swapping.',
  },
  'no-connection': {
    says: 'gives no connection',
    nextStep:
      'If its host has CPU to spare, close the connections of other programs there, or raise max_connections.',
  },
  damaged: {
    says: 'is damaged',
    nextStep: 'Check its log and its disk, and then rebuild it from a healthy copy.',
  },
  failing: {
    says: 'fails reads that another copy answers',
    nextStep: 'Look for that error in its log.',
  },
  'no-memory': {
    says: 'has run out of memory',
    nextStep: 'Give it as much memory as the other copies have.',
  },
  'no-disk': { says: 'has run out of disk space', nextStep: 'Free some space on its disk.' },
  behind: {
    says: 'is behind its primary',
    nextStep:
      'Check pg_stat_replication at the primary, and the disk and the locks of the replica.',
  },
  'other-settings': {
    says: 'has other settings than its primary',
    nextStep: 'Give both servers the same values with ALTER SYSTEM, and run pg_reload_conf().',
  },
}

/**
 * Continues a sentence whose subject is the copy: "answers slowly (39 ms, against 5 ms elsewhere)".
 */
export function describeTrouble(trouble: Trouble): string {
  const { code, hereMs, elsewhereMs, error = trouble.settings?.join(', ') } = trouble
  const elsewhere =
    elsewhereMs === undefined ? '' : `, against ${formatDuration(elsewhereMs)} elsewhere`
  const evidence = error ?? (hereMs === undefined ? null : formatDuration(hereMs) + elsewhere)
  return WORDINGS[code].says + (evidence === null ? '' : ` (${evidence})`)
}

/** Returns the trouble of a replica that differs from its primary in these settings, if any. */
export function settingsTrouble(settings: readonly string[] = []): Trouble | undefined {
  return settings.length === 0 ? undefined : { code: 'other-settings', settings }
}

export function nextStepFor({ code }: Trouble): string {
  return WORDINGS[code].nextStep
}
