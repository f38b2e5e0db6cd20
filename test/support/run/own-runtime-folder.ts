/**
 * Gives each test file a runtime folder of its own, where nodes leave their notes. So commands
 * without --data-dir find only the nodes of that file. Nodes serve PostgreSQL clients only where a
 * test asks for it, so that no two tests compete for port 7432.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'

// The user's own settings, such as the data folder, must not reach the nodes of tests.
for (const name of Object.keys(process.env))
  if (name.startsWith('REEDBASE_')) Reflect.deleteProperty(process.env, name)

const folder = mkdtempSync(join(tmpdir(), 'r'))
process.env.XDG_RUNTIME_DIR = folder
process.env.REEDBASE_POSTGRES_LISTEN = 'off'

// A node that is just ending may still write there.
afterAll(() => {
  rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
})
