/** Lists the transactions in doubt in the whole mesh, and finishes one on an operator's command. */
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { Calls } from './calls.ts'
import { type PreparedName, readName } from './core/prepared-names.ts'
import { coordinatorOf, LOG, type Outcome, outcomeOf, transactionId } from './core/registers.ts'
import type { Shared } from './deps.ts'
import type { PreparedPartView, TransactionsView } from './views.ts'

interface InDoubtDeps extends Shared {
  readonly calls: Calls
}

/** The primaries list only parts whose names they can read. */
const registerOf = ({ name }: PreparedPartView): PreparedName['register'] =>
  (readName(name) as PreparedName).register

export class InDoubt {
  readonly #deps: InDoubtDeps

  constructor(deps: InDoubtDeps) {
    this.#deps = deps
  }

  async list(): Promise<TransactionsView> {
    const { databases, calls, membership } = this.#deps
    const servers = databases
      .all()
      .filter(
        (owner) =>
          owner.local?.engine.prepared !== undefined ||
          owner.candidates().some(({ offer }) => offer.engine === 'postgres'),
      )
    const unreachable: Array<TransactionsView['unreachable'][number]> = []
    const listed = await Promise.all(
      servers.map(({ name: database }) =>
        calls.atPrimary(database, 'doubts', database).catch((error: unknown) => {
          unreachable.push({ database, reason: errorMessage(error) })
          return []
        }),
      ),
    )
    // Two names of the mesh may stand for one database of a server.
    const byName = new Map(listed.flat().map((part) => [part.name, part]))
    const all = [...byName.values()]
      .filter(({ name }) => readName(name) !== null)
      .sort((one, other) => one.sinceWallMs - other.sinceWallMs)
    const byId = Map.groupBy(all, (part) => transactionId(registerOf(part)))
    const transactions = [...byId].map(([id, parts]) => {
      const register = registerOf(parts[0] as PreparedPartView)
      const decider = register.decider === LOG ? null : register.decider
      return { id, coordinator: membership.nameOf(coordinatorOf(register)), decider, parts }
    })
    return { transactions, unreachable }
  }

  /**
   * Returns the databases in which the transaction was finished.
   * @throws MeshError ERR_OPTION_INVALID if the mesh knows better; the error of a primary
   */
  async resolve(id: string, outcome: Outcome): Promise<{ readonly finished: readonly string[] }> {
    const { calls, log } = this.#deps
    const { parts = [] } = (await this.list()).transactions.find((one) => one.id === id) ?? {}
    if (parts[0] === undefined)
      throw refusal(`no transaction ${id} is in doubt`, 'List them with rdb transactions.')
    const register = registerOf(parts[0])
    if ((await calls.presence(register)) === 'holds')
      throw refusal(`the coordinator of ${id} is committing it`, 'Wait for it, or stop that node.')
    // The command exists for deciders that are gone, so their silence does not stop it.
    const ruling = await calls.settle(register).catch(() => null)
    const known = ruling === null ? null : outcomeOf(ruling.verdict)
    if (known !== null && known !== outcome)
      throw refusal(
        `${id} was ${known === 'commit' ? 'committed' : 'rolled back'}, as its decider knows`,
        'Wait for recovery to finish it, or choose that outcome.',
      )
    for (const { database, name } of parts) {
      await calls.atPrimary(database, 'finish', { database, name, outcome, store: null })
      log.warn({ database, prepared: name, outcome }, 'an operator has resolved a transaction')
    }
    return { finished: parts.map(({ database }) => database) }
  }
}

function refusal(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, { nextStep })
}
