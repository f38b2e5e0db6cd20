/** Bodies of messages: nothing, bytes, text or JSON. */
import { Buffer } from 'node:buffer'
import { BODY_BYTES_MAX } from '../core/options.ts'
import { MeshError } from '../../../base/errors.ts'

export interface MessageBody {
  readonly form: number
  readonly body: Uint8Array
}

/** Numbers of the forms on the wire. Never change one; only append. */
const FORMS = { nothing: 0, bytes: 1, text: 2, json: 3 } as const
const NOTHING: MessageBody = Object.freeze({ form: FORMS.nothing, body: new Uint8Array(0) })

/** @throws MeshError ERR_OPTION_INVALID, ERR_MESSAGE_TOO_LARGE */
export function encodeBody(value: unknown): MessageBody {
  if (value === undefined) return NOTHING
  const encoded =
    value instanceof Uint8Array
      ? { form: FORMS.bytes, body: value }
      : typeof value === 'string'
        ? { form: FORMS.text, body: Buffer.from(value) }
        : { form: FORMS.json, body: Buffer.from(toJson(value)) }
  const { length } = encoded.body
  if (length > BODY_BYTES_MAX)
    throw new MeshError(
      'ERR_MESSAGE_TOO_LARGE',
      `the body has ${length} bytes; a message carries at most ${BODY_BYTES_MAX}`,
      { details: { bytes: length, handled: 'no' } },
    )
  return encoded
}

/** @throws Error for damaged JSON, or a form that this version does not know */
export function decodeBody({ form, body }: MessageBody): unknown {
  switch (form) {
    case FORMS.nothing:
      return undefined
    case FORMS.bytes:
      return body
    case FORMS.text:
      return toText(body)
    case FORMS.json:
      return JSON.parse(toText(body)) as unknown
    default:
      throw new Error(`the body has the unknown form ${form}`)
  }
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8')
}

function toJson(value: unknown): string {
  let json: string | undefined
  let cause: unknown
  try {
    json = JSON.stringify(value)
  } catch (error) {
    cause = error
  }
  if (json !== undefined) return json
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `a body of type ${typeof value} cannot be sent${cause instanceof Error ? `: ${cause.message}` : ''}`,
    { nextStep: 'Send a text, a Uint8Array or a JSON value.', cause },
  )
}
