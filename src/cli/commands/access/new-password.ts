/** Reads the password of a user: from a file, from stdin, or from a terminal without echo. */
import { raceSignal } from 'race-signal'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { decodeSettings } from '../../../base/files/settings-text.ts'
import type { CliContext, TextOutput } from '../../context.ts'

/** PostgreSQL clients do not send longer passwords. */
const PASSWORD_BYTES_MAX = 1_024

export interface PasswordFlags {
  readonly passwordFile?: string
}

/**
 * Returns one line, which may also be a verifier instead of a password.
 * @throws MeshError ERR_OPTION_INVALID
 */
export async function readNewPassword(
  name: string,
  { passwordFile }: PasswordFlags,
  { stdin, stderr, cwd }: Pick<CliContext, 'stdin' | 'stderr' | 'cwd'>,
  signal: AbortSignal,
): Promise<string> {
  if (passwordFile !== undefined)
    return checkPassword(await readPasswordFile(resolve(cwd, passwordFile)), passwordFile)
  if (!stdin.isTerminal) return checkPassword(await stdin.read(signal), 'stdin')
  const ask = (question: string): Promise<string> => readHidden(question, stderr, signal)
  const password = checkPassword(await ask(`Password of ${name}: `), 'the input')
  const again = await ask('The same again: ')
  if (again === password) return password
  throw new MeshError('ERR_OPTION_INVALID', 'the two passwords differ', {
    nextStep: 'Run the command again.',
  })
}

async function readPasswordFile(path: string): Promise<string> {
  try {
    return decodeSettings(await readFile(path), path, 'ERR_OPTION_INVALID')
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `cannot read the file of --password-file: ${errorMessage(error)}`,
      { nextStep: 'Check the path and its permissions.', cause: error },
    )
  }
}

function checkPassword(content: string, source: string): string {
  const password = content.replace(/\r?\n$/, '')
  const problem =
    password === ''
      ? 'no password'
      : /[\r\n\0]/.test(password)
        ? 'more than one line'
        : Buffer.byteLength(password) > PASSWORD_BYTES_MAX
          ? `a password of more than ${PASSWORD_BYTES_MAX} bytes`
          : null
  if (problem === null) return password
  throw new MeshError('ERR_OPTION_INVALID', `${source} has ${problem}`, {
    nextStep: 'Give the password as one line on stdin or in the file of --password-file.',
  })
}

/** Reads a line with readline's editing keys and no echo. Ctrl-D returns an empty answer. */
async function readHidden(
  question: string,
  stderr: TextOutput,
  signal: AbortSignal,
): Promise<string> {
  const output = new Writable({
    write: (_chunk, _encoding, done) => {
      done()
    },
  })
  const lines = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 })
  const { promise, resolve: answer } = Promise.withResolvers<string>()
  lines.once('line', answer)
  lines.once('close', () => {
    answer('')
  })
  // In raw mode the terminal sends no signal.
  lines.once('SIGINT', () => process.kill(process.pid, 'SIGINT'))
  // Prompt last: the terminal echoes typed characters until readline has turned echo off.
  await stderr.write(question)
  try {
    return await raceSignal(promise, signal)
  } finally {
    lines.close()
    await stderr.write('\n')
  }
}
