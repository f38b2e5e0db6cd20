/** Control methods of `rdb transactions` and `rdb transactions:resolve`. */
import { nameOf, oneOf } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import type { TwoPhasePlane } from './open-two-phase.ts'

export interface Deps {
  readonly twoPhase: Pick<TwoPhasePlane, 'load'>
}

export const twoPhaseMethods = {
  transactions: method({}, async ({ twoPhase }: Deps) => (await twoPhase.load()).inDoubt.list()),
  /**
   * Finishes the prepared branches of a transaction, unless its site knows another outcome. Answers
   * with a stream, because the wait for a silent site may exceed the timeout of a call.
   */
  'transactions-resolve': method(
    { id: nameOf('transaction', 64), outcome: oneOf(['commit', 'abort'], 'the outcome') },
    async function* ({ twoPhase }: Deps, { id, outcome }) {
      yield await (await twoPhase.load()).inDoubt.resolve(id, outcome)
    },
  ),
}
