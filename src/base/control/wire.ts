/**
 * `/reedbase/control/1.0`: requests of the command line to the local node, over the local socket.
 * Each connection carries one call. The client sends a request as a line of JSON; the node answers
 * with lines of `ControlReply` and closes. A stream of events goes on until either side closes. A
 * line has at most 1 MiB; a longer list is split into parts.
 */

export const CONTROL_PROTOCOL = '/reedbase/control/1.0'

/** Maximum size of a line of the control protocol. */
export const CONTROL_LINE_BYTES_MAX = 1 << 20

/** The name of a method, beside the fields that this method declares. */
export interface ControlRequest {
  readonly method: string
  readonly [field: string]: unknown
}

export type ControlReply =
  /** Start of a list whose end comes as `result`. */
  | { readonly part: readonly unknown[] }
  | { readonly result: unknown }
  | { readonly event: unknown }
  | {
      readonly error: {
        readonly code: string
        readonly message: string
        readonly nextStep: string
        readonly details: Readonly<Record<string, string | number | boolean | null>>
      }
    }
