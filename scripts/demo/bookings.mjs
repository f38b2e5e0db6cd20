// The application of the demo: it writes numbered bookings, and checks every read of them.
import { check } from './narrator.mjs'

export const READ_BOOKINGS = 'SELECT id FROM bookings ORDER BY id'

export class Bookings {
  /** `{ id, sql, sentMs, acknowledgedMs }` of each write that has succeeded. */
  acknowledged = []
  /** Number of writes that were sent. A failed one may or may not be committed. */
  sent = 0

  async write(client) {
    const id = ++this.sent
    const sql = `INSERT INTO bookings VALUES (${id})`
    const sentMs = performance.now()
    await client.query(sql)
    const write = { id, sql, sentMs, acknowledgedMs: performance.now() }
    this.acknowledged.push(write)
    return write
  }

  /** Returns the ids, after checking them against the writes that were sent and acknowledged. */
  async read(client) {
    const expected = this.acknowledged.map(({ id }) => id)
    const ids = (await client.query(READ_BOOKINGS)).rows.map(({ id }) => id)
    const found = new Set(ids)
    const missing = expected.filter((id) => !found.has(id))
    check(missing.length === 0, `a read misses the acknowledged bookings ${missing.join(', ')}`)
    check(
      found.size === ids.length && ids.every((id) => id >= 1 && id <= this.sent),
      `a read has repeated or unknown bookings: ${ids.join(', ')}`,
    )
    return ids
  }
}
