/** The ParameterStatus messages of a login. Most clients get the same, so the bytes are kept. */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { ServerMessages } from '../../../postgres-protocol/wire/server-messages.ts'

const KEPT_MAX = 64
const kept = new RecentMap<string, Buffer>(KEPT_MAX)

export function reportsOf(settings: Readonly<Record<string, string>>): Buffer {
  const key = JSON.stringify(settings)
  const known = kept.get(key)
  if (known !== undefined) return known
  const messages = new ServerMessages()
  for (const [name, value] of Object.entries(settings)) messages.parameterStatus(name, value)
  const bytes = Buffer.from(messages.take())
  kept.set(key, bytes)
  return bytes
}
