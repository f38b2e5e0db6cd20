/** The settings `archive` and `archiveKeep` of a database. */
import { type Form, inRange, path } from '../../base/options/forms.ts'
import type { ArchiveSettings } from '../replication/core/state.ts'

const HOUR_MS = 3_600_000
const DEFAULT_KEEP_MS = 7 * 24 * HOUR_MS
/** A bucket's URL cannot hold credentials, because it is logged and sent to followers. */
export const BUCKET_URL = /^s3:\/\/([\w.-]{1,255})((?:\/[^\s/?#@]+)*)\/?$/

/** In place of a URL, this ends an archive that the primary has inherited with the writes. */
export const ARCHIVE_OFF = 'off'

export const archiveUrl: Form<string> = {
  placeholder: 'url',
  allowed: 'a folder, or s3://bucket/prefix with the keys in AWS_* variables',
  // The error leaves out the given URL, which may hold credentials.
  problemOf: () => `takes ${archiveUrl.allowed}`,
  read: (value, folder) => {
    if (typeof value !== 'string' || value.length > 900) return null
    if (value === ARCHIVE_OFF) return value
    if (BUCKET_URL.test(value)) return value.replace(/\/$/, '')
    const local = value.replace(/^file:\/\/(?=\/)/, '')
    return /^\w{2,}:/.test(local) ? null : path.read(local, folder)
  },
}

export const ARCHIVE_FORMS = {
  archive: archiveUrl,
  archiveKeep: inRange({ unit: 'ms', min: HOUR_MS, max: 3_660 * 24 * HOUR_MS }),
}

interface Values {
  readonly archive?: string
  readonly archiveKeep?: number
  readonly role?: string
  readonly follow?: boolean
}

export function archiveOf({ archive, archiveKeep }: Values): ArchiveSettings | undefined {
  return archive === undefined
    ? undefined
    : { url: archive, keepMs: archiveKeep ?? DEFAULT_KEEP_MS }
}

/** Says why the database cannot take these settings; null if it can. */
export function archiveProblem({ archive, archiveKeep, role, follow }: Values): string | null {
  if (archive === undefined) return archiveKeep === undefined ? null : 'archiveKeep needs archive'
  return role === 'primary' || follow === true
    ? null
    : 'remove archive, which only DuckDB files with role=primary and their followers take'
}
