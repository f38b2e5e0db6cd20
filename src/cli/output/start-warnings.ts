/** Repeats on the terminal what a node in the background has only logged. */
import { unusedPackagesNotice } from '../../base/builds/bundled-packages.ts'
import {
  isUrl,
  parseConnectionTarget,
} from '../../engines/postgres/connections/connection-target.ts'
import { urlWarnings } from '../../engines/postgres/target/url-warnings.ts'
import type { CliContext } from '../context.ts'

/** @throws MeshError ERR_OPTION_INVALID */
export async function warnOfUrl(name: string, path: string, { stderr }: CliContext): Promise<void> {
  if (!isUrl(path)) return
  for (const warning of urlWarnings(name, parseConnectionTarget(name, path)))
    await stderr.write(`warning: ${warning}\n`)
}

export async function warnOfPackages({ stderr }: CliContext): Promise<void> {
  const notice = unusedPackagesNotice()
  if (notice === null || notice.level === 'debug') return
  const { level, text, nextStep } = notice
  await stderr.write(`${level === 'warn' ? 'warning' : 'note'}: ${text}\n  next: ${nextStep}\n`)
}
