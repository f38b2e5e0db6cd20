/** How far a time zone is ahead of UTC, for timestamps of a session. */

const SECONDS_PER_DAY = 86_400
/** Limit for the days whose offset is cached. */
const CACHED_DAYS_MAX = 10_000
/** The range of JavaScript's dates. The calendar repeats every 400 years beyond it. */
const SECONDS_MAX = 8.64e12
const SECONDS_PER_400_YEARS = 146_097 * SECONDS_PER_DAY
const CACHED_ZONES_MAX = 64

export class ZoneOffsets {
  static readonly #zones = new Map<string, ZoneOffsets>()
  readonly #format: Intl.DateTimeFormat | null
  readonly #fixedSeconds: number
  /** Cached offsets by day; NaN for a day on which the offset changes. */
  readonly #days = new Map<number, number>()

  /** `timeZone` is a value of the TimeZone setting: a name, or an offset such as `<+02>-02`. */
  constructor(timeZone: string) {
    const offset = fixedOffset(timeZone)
    this.#fixedSeconds = offset ?? 0
    this.#format =
      offset !== null
        ? null
        : new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  }

  /** Returns a shared instance, because making one takes longer than reading a value. */
  static of(timeZone: string): ZoneOffsets {
    const zones = ZoneOffsets.#zones
    let zone = zones.get(timeZone)
    if (zone === undefined) {
      if (zones.size >= CACHED_ZONES_MAX) zones.clear()
      zones.set(timeZone, (zone = new ZoneOffsets(timeZone)))
    }
    return zone
  }

  /** Returns the seconds to add to UTC at an instant, given in seconds since 1970. */
  at(seconds: number): number {
    if (this.#format === null) return this.#fixedSeconds
    const day = Math.floor(seconds / SECONDS_PER_DAY)
    let offset = this.#days.get(day)
    if (offset === undefined) {
      const first = this.#ask(day * SECONDS_PER_DAY)
      offset = first === this.#ask((day + 1) * SECONDS_PER_DAY - 1) ? first : Number.NaN
      if (this.#days.size >= CACHED_DAYS_MAX) this.#days.clear()
      this.#days.set(day, offset)
    }
    return Number.isNaN(offset) ? this.#ask(seconds) : offset
  }

  /**
   * Returns the offset at a local time. As in PostgreSQL, a time that the clocks skip gets the
   * offset before the change, and a time that they repeat gets the offset after it.
   */
  atLocal(seconds: number): number {
    const after = this.at(seconds + SECONDS_PER_DAY)
    return this.at(seconds - after) === after ? after : this.at(seconds - SECONDS_PER_DAY)
  }

  #ask(seconds: number): number {
    const cycles = Math.ceil(Math.max(seconds - SECONDS_MAX, 0) / SECONDS_PER_400_YEARS)
    const ms = 1_000 * Math.max(seconds - cycles * SECONDS_PER_400_YEARS, -SECONDS_MAX)
    const parts = (this.#format as Intl.DateTimeFormat).formatToParts(ms)
    const name = parts.find(({ type }) => type === 'timeZoneName')?.value ?? ''
    return offsetSeconds(name.replace('GMT', ''))
  }
}

/**
 * Returns the seconds that UTC or a zone in POSIX's form is ahead of UTC; null for other zones.
 * POSIX counts to the west: `GMT+2`, `+02:00` and `<-02>+02` are all two hours behind UTC.
 */
export function fixedOffset(timeZone: string): number | null {
  if (/^(?:Etc\/)?UTC$/i.test(timeZone)) return 0
  const [, sign, size] = /^(?:<[^>]*>|[a-z]*)([+-]?)(\d\d?(?::[0-5]\d)?)$/i.exec(timeZone) ?? []
  return size === undefined ? null : offsetSeconds(`${sign === '-' ? '+' : '-'}${size}`)
}

/** Writes an offset as `+02`, `+05:30` or `-00:43:08`. */
export function offsetText(seconds: number): string {
  const size = Math.abs(seconds)
  const parts = [size / 3_600, (size / 60) % 60, size % 60].map((part) =>
    String(Math.floor(part)).padStart(2, '0'),
  )
  return (seconds < 0 ? '-' : '+') + parts.join(':').replace(/(?::00){1,2}$/, '')
}

/** Parses an offset such as `+05:30` or `-00:43:08`. An empty text means UTC. */
function offsetSeconds(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.slice(1).split(':').map(Number)
  const size = hours * 3_600 + minutes * 60 + seconds
  return text.startsWith('-') ? -size : size
}
