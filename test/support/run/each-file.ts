/** Prepares the process for a test file, and restores it afterwards, since files share it. */
import { mkdtempSync, rmSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, vi } from 'vitest'
import { failOnUnexpected } from '../unexpected-errors.ts'
import { enterControlGroup } from './file-costs.ts'

enterControlGroup(expect.getState().testPath as string)
// Other processes then find the modules of this file compiled.
beforeAll(() => flushCompileCache())

// The user's own settings, such as the data folder, must not reach the nodes of tests.
for (const name of Object.keys(process.env))
  if (name.startsWith('REEDBASE_')) Reflect.deleteProperty(process.env, name)
const variables = { ...process.env }

// Nodes leave their notes there, so commands without --data-dir find only the nodes of this file.
const runtimeFolder = mkdtempSync(join(tmpdir(), 'r'))
process.env.XDG_RUNTIME_DIR = runtimeFolder
// Nodes serve PostgreSQL clients only where a test asks for it, so that none compete for port 7432.
process.env.REEDBASE_POSTGRES_LISTEN = 'off'

afterAll(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  for (const name of Object.keys(process.env))
    if (!(name in variables)) Reflect.deleteProperty(process.env, name)
  Object.assign(process.env, variables)
  // A node that is just ending may still write there.
  rmSync(runtimeFolder, { recursive: true, force: true, maxRetries: 10 })
})

failOnUnexpected()
