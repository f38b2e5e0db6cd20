/**
 * Gives a run one temporary folder for all that its tests and their nodes write, and removes it
 * afterwards. Its path is short, since it holds sockets, and has no links, since tests compare it.
 */
import { chmodSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestProject } from 'vitest/node'

/** Nodes use a runtime folder of at most 30 bytes, and the tests add 17. */
const PARENT_BYTES_MAX = 13

export default function setUp(project: TestProject): (() => void) | undefined {
  if (!project.isRootProject()) return
  const usual = realpathSync(tmpdir())
  const isPlain = /^[\w/.-]+$/.test(usual) && usual.length <= PARENT_BYTES_MAX
  const folder = mkdtempSync(join(isPlain ? usual : realpathSync('/tmp'), 'rb'))
  // Root starts servers as other users.
  if (process.getuid?.() === 0) chmodSync(folder, 0o1777)
  process.env['TMPDIR'] = folder
  // Nodes keep a copy of their build there.
  process.env['XDG_STATE_HOME'] = join(folder, 'state')
  return () => rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
}
