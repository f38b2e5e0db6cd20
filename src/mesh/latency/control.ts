/** Control method of `rdb rtt`. */
import { type Fields, invalid, nullable } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import { memberName } from '../membership/control.ts'
import type { Distances } from './distances.ts'

export interface Deps {
  readonly latency: { readonly distances: Distances }
}

export const latencyMethods = {
  /** Without `from`, returns the round trips from this node to every member. */
  rtt: method(
    { from: nullable(memberName), to: nullable(destination) },
    ({ latency: { distances } }: Deps, { from, to }) =>
      from === null ? distances.all() : [distances.between(from, to)],
  ),
}

function destination(value: unknown, { from = null }: Fields): string {
  if (from === null) throw invalid('a round trip to a member needs a start')
  return memberName(value)
}
