/** Lists the transactions in doubt in the whole mesh, and finishes one on an operator's command. */
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { Calls } from './calls.ts'
import { type PreparedName, readName } from './core/prepared-names.ts'
import { coordinatorOf, LOG, type Outcome, outcomeOf, transactionId } from './core/registers.ts'
import type { Shared } from './deps.ts'
import type { PreparedBranchView, TransactionsView } from './views.ts'

interface InDoubtDeps extends Shared {
  readonly calls: Calls
}

/** The primaries list only branches whose names they can read. */
const registerOf = ({ name }: PreparedBranchView): PreparedName['register'] =>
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
    const byName = new Map(listed.flat().map((branch) => [branch.name, branch]))
    const all = [...byName.values()]
      .filter(({ name }) => readName(name) !== null)
      .sort((one, other) => one.sinceWallMs - other.sinceWallMs)
    const byId = Map.groupBy(all, (branch) => transactionId(registerOf(branch)))
    const transactions = [...byId].map(([id, branches]) => {
      const register = registerOf(branches[0] as PreparedBranchView)
      const site = register.decider === LOG ? null : register.decider
      const coordinator = membership.nameOf(coordinatorOf(register))
      return { id, coordinator, decider: site, parts: branches }
    })
    return { transactions, unreachable }
  }

  /**
   * Returns the databases in which the transaction was finished.
   * @throws MeshError ERR_OPTION_INVALID if the mesh knows better; the error of a primary
   */
  async resolve(id: string, outcome: Outcome): Promise<{ readonly finished: readonly string[] }> {
    const { calls, log } = this.#deps
    const { parts: branches = [] } =
      (await this.list()).transactions.find((one) => one.id === id) ?? {}
    if (branches[0] === undefined)
      throw refusal(`no transaction ${id} is in doubt`, 'List them with rdb transactions.')
    const register = registerOf(branches[0])
    if ((await calls.presence(register)) === 'holds')
      throw refusal(`the coordinator of ${id} is committing it`, 'Wait for it, or stop that node.')
    // The command exists for commit point sites that are gone, so their silence does not stop it.
    const decision = await calls.settle(register).catch(() => null)
    const known = decision === null ? null : outcomeOf(decision.verdict)
    if (known !== null && known !== outcome)
      throw refusal(
        `${id} was ${known === 'commit' ? 'committed' : 'rolled back'}, as its site knows`,
        'Wait for recovery to finish it, or choose that outcome.',
      )
    for (const { database, name } of branches) {
      await calls.atPrimary(database, 'finish', { database, name, outcome, store: null })
      log.warn({ database, prepared: name, outcome }, 'an operator has resolved a transaction')
    }
    return { finished: branches.map(({ database }) => database) }
  }
}

function refusal(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, { nextStep })
}
