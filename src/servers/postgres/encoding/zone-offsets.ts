/** How far a time zone is ahead of UTC, for timestamps of a session. */

const SECONDS_PER_DAY = 86_400
/** Limit for the days whose offset is cached. */
const CACHED_DAYS_MAX = 10_000
/** The range of JavaScript's dates. The offsets at its ends hold beyond them. */
const MS_MAX = 8.64e15
const CACHED_ZONES_MAX = 64

export class ZoneOffsets {
  static readonly #zones = new Map<string, ZoneOffsets>()
  readonly #format: Intl.DateTimeFormat | null
  readonly #fixedSeconds: number
  /** Cached offsets by day; NaN for a day on which the offset changes. */
  readonly #days = new Map<number, number>()

  /** `timeZone` is a value of the TimeZone setting: a name, or an offset such as `<+02>-02`. */
  constructor(timeZone: string) {
    const [, offset] = /^<([+-]\d\d(?::\d\d)?)>/.exec(timeZone) ?? []
    const isFixed = offset !== undefined || /^(?:Etc\/)?UTC$/i.test(timeZone)
    this.#fixedSeconds = offset === undefined ? 0 : offsetSeconds(offset)
    this.#format = isFixed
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

  #ask(seconds: number): number {
    const ms = Math.min(Math.max(seconds * 1_000, -MS_MAX), MS_MAX)
    const parts = (this.#format as Intl.DateTimeFormat).formatToParts(ms)
    const name = parts.find(({ type }) => type === 'timeZoneName')?.value ?? ''
    return offsetSeconds(name.replace('GMT', ''))
  }
}

/** Parses an offset such as `+05:30` or `-00:43:08`. An empty text means UTC. */
function offsetSeconds(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.slice(1).split(':').map(Number)
  const size = hours * 3_600 + minutes * 60 + seconds
  return text.startsWith('-') ? -size : size
}
