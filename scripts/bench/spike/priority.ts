/** The right to raise a process's priority, which the nodes inherit from the bench. */
import { execFileSync } from 'node:child_process'
import { getPriority } from 'node:os'
import { refuse } from '../../flags.ts'
import { command } from '../../menu.ts'

const WITHOUT_RIGHT = ['setpriv', '--bounding-set', '-sys_nice', '--inh-caps', '-sys_nice']

/** Tries it in a child process, which runs behind the words of `launcher`. */
export function mayRaisePriority(launcher: readonly string[] = []): boolean {
  const line = [...launcher, 'nice', '-n', '-1', 'nice']
  return Number(execFileSync('env', line, { encoding: 'utf8', stdio: 'pipe' })) < getPriority()
}

/** Replaces this process by the same command without the right, unless it lacks it already. */
export async function giveUpPriority(): Promise<void> {
  if (!mayRaisePriority()) return
  if (mayRaisePriority(WITHOUT_RIGHT))
    refuse('a process may raise its priority even after setpriv: run "ulimit -e 0" first')
  await command(...WITHOUT_RIGHT, process.execPath, ...process.execArgv)(process.argv.slice(1))
}
