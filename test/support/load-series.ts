/** Seeded series of the kinds of load that a forecast must cope with. */
import { createRandom } from '../../src/base/core/random.ts'
import type { Series } from '../../scripts/bench/forecast/score.ts'

/** Returns the value at a time in days. `noise` is about normal; `random` is uniform. */
type Shape = (day: number, noise: () => number, random: () => number) => number

const wave = (day: number): number => 1 - Math.cos(2 * Math.PI * day)
const office = (day: number): boolean => day % 7 < 5 && day % 1 >= 0.375 && day % 1 < 0.75

/** Each call makes a shape with its own state. */
export const LOAD_SHAPES = {
  office: (): Shape => (day, noise) => (office(day) ? 70 : 15) + 3 * noise(),
  wave: (): Shape => (day, noise) => (10 + 30 * wave(day)) * (1 + 0.05 * noise()),
  'hourly job': (): Shape => (day, noise) => ((day * 24 + 0.01) % 1 < 0.2 ? 80 : 20) + noise(),
  flat: (): Shape => (_, noise) => 30 + 3 * noise(),
  constant: (): Shape => () => 12.3,
  idle: (): Shape => () => 0,
  gaps: (): Shape => (day, noise, random) =>
    random() < 0.1 || day % 5 > 4.4 ? NaN : 10 + 30 * wave(day) + 3 * noise(),
  spikes: (): Shape => (_, noise, random) => (random() < 0.01 ? 90 : 3 + 0.3 * noise()),
  'one shift': (): Shape => (day, noise) => (day < 10.3 ? 6 : 15) + 0.3 * noise(),
  'level shifts': (): Shape => {
    let level = 30
    return (_, noise, random) => (level = random() < 0.002 ? 10 + 70 * random() : level) + noise()
  },
  bursty: (): Shape => {
    let isBusy = false
    return (_, noise, random) => {
      if (random() < (isBusy ? 0.08 : 0.01)) isBusy = !isBusy
      return isBusy ? 85 + 3 * noise() : 1 + 0.1 * noise()
    }
  },
  'random walk': (): Shape => {
    let level = 200
    return (_, noise) => (level += noise())
  },
  'pattern that ends': (): Shape => (day, noise) => (day < 10 && office(day) ? 70 : 15) + noise(),
}

export function loadSeries(
  kind: keyof typeof LOAD_SHAPES,
  { seed = 1, days = 14, stepMs = 300_000 } = {},
): Series {
  const random = createRandom(seed)
  const noise = (): number => 2 * (random() + random() + random() - 1.5)
  const shape = LOAD_SHAPES[kind]()
  const values = Array.from({ length: (days * 86_400_000) / stepMs }, (_, index) =>
    Math.max(0, shape((index * stepMs) / 86_400_000, noise, random)),
  )
  return { fromWallMs: 0, stepMs, values }
}
