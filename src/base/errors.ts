/** Operational errors. Compare `code`, never the text. */
import { type ErrorCode, ERRORS } from './error-codes.ts'

export { type ErrorCode, type ErrorEntry, ERRORS } from './error-codes.ts'

export interface MeshErrorInit {
  /** Replaces the next step of the table. */
  readonly nextStep?: string
  /** Facts for programs, such as a path or a position in the SQL. */
  readonly details?: Readonly<Record<string, string | number | boolean | null>>
  readonly cause?: unknown
}

export class MeshError extends Error {
  override readonly name = 'MeshError'
  readonly code: ErrorCode
  readonly nextStep: string
  readonly details: Readonly<Record<string, string | number | boolean | null>>

  constructor(code: ErrorCode, message: string, init: MeshErrorInit = {}) {
    super(message, init.cause === undefined ? undefined : { cause: init.cause })
    this.code = code
    this.nextStep = init.nextStep ?? ERRORS[code].nextStep
    this.details = init.details ?? {}
  }

  get exitCode(): number {
    return ERRORS[this.code].exitCode
  }
}

/** Creates an error that guarantees that the query did not start, so that it may run elsewhere. */
export function notStarted(code: ErrorCode, message: string): MeshError {
  return new MeshError(code, message, { details: { started: 'no' } })
}

export function isErrorCode(value: string): value is ErrorCode {
  return Object.hasOwn(ERRORS, value)
}

/** Returns the message of anything that was thrown. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

export function toMeshError(error: unknown): MeshError {
  if (error instanceof MeshError) return error
  // Even an import fails when no file descriptor is free, and that is no bug to report.
  const advice = isOutOfDescriptors(error) ? { nextStep: RAISE_FILE_LIMIT } : {}
  return new MeshError('ERR_INTERNAL', errorMessage(error), { cause: error, ...advice })
}

const RAISE_FILE_LIMIT =
  'Raise the limit of open files with ulimit -n, or with LimitNOFILE in the systemd unit.'

/** Whether a call has failed because its process, or the whole system, may open no more files. */
export function isOutOfDescriptors(error: unknown): boolean {
  const { code } = (error ?? {}) as { readonly code?: unknown }
  return code === 'EMFILE' || code === 'ENFILE'
}

export function toError(reason: unknown): Error {
  return reason instanceof Error ? reason : new Error(String(reason))
}

type Details = Record<string, string | number | boolean | null>

const detailsMax = 64

/**
 * Parses the `details` of a MeshError that another process has sent as JSON. Truncated or garbled
 * text gives no details, so that the error itself is still reported.
 */
export function decodeDetails(json: string): Details {
  let parsed: unknown
  try {
    parsed = JSON.parse(json)
  } catch {
    return {}
  }
  if (typeof parsed !== 'object' || parsed === null) return {}
  const isPlain = ([, value]: [string, unknown]): boolean =>
    value === null || ['string', 'number', 'boolean'].includes(typeof value)
  const entries = Object.entries(parsed).slice(0, detailsMax).filter(isPlain)
  return Object.fromEntries(entries) as Details
}
