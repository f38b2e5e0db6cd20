import { homedir } from 'node:os'
import { join } from 'node:path'

/** Returns the user's folder for this product in XDG_STATE_HOME, by default in ~/.local/state. */
export function stateFolder(env: Readonly<Record<string, string | undefined>>): string {
  const stateHome = env['XDG_STATE_HOME'] ?? ''
  // XDG requires an absolute path and ignores others.
  if (stateHome.startsWith('/')) return join(stateHome, 'reedbase-mesh')
  return join(env['HOME'] || homedir(), '.local', 'state', 'reedbase-mesh')
}
