/** Reads the body of a message from an argument or from stdin, without altering it. */
import { parseJson } from '../../../base/json-fields.ts'
import { isUtf8 } from 'node:buffer'
import { MeshError } from '../../../base/errors.ts'
import type { CliContext } from '../../context.ts'

/**
 * Returns JSON for an object or list, bytes for input that is not UTF-8, and otherwise text.
 * @throws MeshError ERR_OPTION_INVALID for a number that would lose precision
 */
export async function readBody(
  given: string | undefined,
  { text: isText }: { readonly text?: true },
  { stdin }: CliContext,
  signal: AbortSignal,
): Promise<unknown> {
  if (given === undefined) return undefined
  const bytes = given === '-' ? await stdin.bytes(signal) : Buffer.from(given)
  if (!isUtf8(bytes)) return bytes
  const text = bytes.toString('utf8')
  if (isText === true || !/^\s*[[{]/.test(text)) return text
  if (parseJson(text) === undefined) return text
  return JSON.parse(text, refuseChangedNumber) as unknown
}

function refuseChangedNumber(_key: string, value: unknown, { source = '' } = {}): unknown {
  if (typeof value !== 'number' || Number.isSafeInteger(value)) return value
  const isChanged = /^-?\d+$/.test(source) ? String(value) !== source : !Number.isFinite(value)
  if (!isChanged) return value
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `the number ${source} in the body would arrive as ${JSON.stringify(value)}`,
    { nextStep: 'Put the number in quotes, or send the whole body as text with --text.' },
  )
}
