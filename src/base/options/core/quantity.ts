/** Durations and sizes as people write them, with their unit: `30s`, `512MB`. */

const durationUnitsMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 } as const

/** Reads `500ms`, `30s`, `2m` or `1h` as milliseconds; null for any other form. */
export function readDuration(value: unknown): number | null {
  return readQuantity(value, durationUnitsMs)
}

/** Writes milliseconds in the largest unit that leaves a whole number. */
export function writeDuration(ms: number): string {
  const unit = (['h', 'm', 's'] as const).find(
    (larger) => ms >= durationUnitsMs[larger] && ms % durationUnitsMs[larger] === 0,
  )
  return unit === undefined ? `${ms}ms` : `${ms / durationUnitsMs[unit]}${unit}`
}

/** Reads digits followed by one of the units; null for any other form. */
export function readQuantity(
  value: unknown,
  units: Readonly<Record<string, number>>,
): number | null {
  const [, digits, unit] =
    typeof value === 'string' ? (/^(\d+(?:\.\d+)?)\s?([A-Za-z]+)$/.exec(value.trim()) ?? []) : []
  const factor = unit === undefined || !Object.hasOwn(units, unit) ? undefined : units[unit]
  return digits === undefined || factor === undefined ? null : Number(digits) * factor
}
