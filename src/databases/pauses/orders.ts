/** An order to pause or resume a database, as peers send it and the data folder has it. */
import { fieldsOf } from '../../base/json-fields.ts'

export const PAUSE_MS_MAX = 24 * 3_600_000
export const ORDERS_MAX = 4_096
const NAME_CHARACTERS_MAX = 128

export interface PauseOrder {
  readonly database: string
  /** PeerId of the node at which the command ran. */
  readonly by: string
  /** The time of the command in Unix ms, raised above that of the order before it. */
  readonly version: number
  /** The rest of the pause, so that clocks need not agree. 0 resumes the database. */
  readonly leftMs: number
}

export function isOrder(value: unknown): value is PauseOrder {
  const { database, by, version, leftMs } = fieldsOf(value)
  return (
    [database, by].every(
      (name) => typeof name === 'string' && name.length <= NAME_CHARACTERS_MAX,
    ) &&
    Number.isSafeInteger(version) &&
    typeof leftMs === 'number' &&
    leftMs >= 0 &&
    leftMs <= PAUSE_MS_MAX
  )
}

export function replaces(order: PauseOrder, known: PauseOrder): boolean {
  return order.version === known.version ? order.by > known.by : order.version > known.version
}

export function aged(order: PauseOrder, ageMs: number): PauseOrder {
  const { database, by, version, leftMs } = order
  return { database, by, version, leftMs: Math.max(0, leftMs - Math.max(0, ageMs)) }
}
