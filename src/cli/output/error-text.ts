/** Formats errors as text: the message, a database server's detail, and the next step. */
import { type ErrorCode, toMeshError, ERRORS, MeshError } from '../../base/errors.ts'
import { maskPasswords } from '../../base/options/values.ts'
import { DEBUG_ENV } from '../../node/config/table.ts'
import type { CliContext } from '../context.ts'

/** These errors repeat an argument, which may be a secret in the wrong place. */
const OF_ARGUMENTS: readonly ErrorCode[] = [
  'ERR_OPTION_UNKNOWN',
  'ERR_OPTION_INVALID',
  'ERR_DATABASE_PATH',
]

export function errorExitCode(error: unknown): number {
  return error instanceof MeshError ? error.exitCode : ERRORS.ERR_INTERNAL.exitCode
}

/** Adds the stack when REEDBASE_DEBUG is 1. */
export function errorText(
  error: unknown,
  { env, stderr }: Pick<CliContext, 'env' | 'stderr'>,
): string {
  const { message, code, nextStep, details } = toMeshError(error)
  const isDebugging = env[DEBUG_ENV] === '1'
  const hint =
    code === 'ERR_INTERNAL' && !isDebugging ? ` Set ${DEBUG_ENV}=1 to see where it happened.` : ''
  const stack = isDebugging && error instanceof Error ? `${error.stack ?? ''}\n` : ''
  const { detail } = details
  const more = typeof detail === 'string' ? `${stderr.style('dim', 'detail:')} ${detail}\n` : ''
  const text = `${stderr.style('red', 'error:')} ${message} (${code})\n${more}${stderr.style('dim', 'next:')} ${nextStep}${hint}\n${stack}`
  return OF_ARGUMENTS.includes(code) ? maskPasswords(text) : text
}
