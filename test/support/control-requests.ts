/** Control requests as the node's table of methods types and reads them. */
import { parseControlRequest } from '../../src/base/control/control-server.ts'
import { findMethod, type RequestOf } from '../../src/base/control/methods.ts'
import { type ControlMethods, controlMethods } from '../../src/node/control/methods.ts'

export type ControlRequest = {
  [Name in keyof ControlMethods]: { readonly method: Name } & RequestOf<ControlMethods[Name]>
}[keyof ControlMethods]

/** Checks a request line as a node does, without answering it. */
export function readControlRequest(line: string): ControlRequest {
  const fields = parseControlRequest(line)
  const { method } = fields
  return {
    method,
    ...(findMethod<never>(controlMethods, method).read(fields) as object),
  } as ControlRequest
}
