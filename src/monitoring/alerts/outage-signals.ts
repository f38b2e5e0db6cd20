/**
 * Signals about whatever stops or endangers writes and leases. They need no history, so that
 * `rdb doctor` computes them, too, and does not wait for an alert to fire.
 */
import type { MonitoredStatus } from '../status-view.ts'
import { AGREEMENT_FIRST } from './advice.ts'
import { agreementSignals, lacksAgreement } from './agreement-signals.ts'
import type { Signal } from './core/alert-book.ts'
import { type MeshFacts, meshSignals } from './mesh-signals.ts'
import { serverSignals } from './server-signals.ts'
import { takeoverSignals } from './takeover-signals.ts'
import { transactionSignals } from './transaction-signals.ts'

export function outageSignals(
  node: string,
  facts: MeshFacts & { readonly status: MonitoredStatus },
): Signal[] {
  const { status, members } = facts
  return [
    ...agreementSignals(node, status, members),
    ...meshSignals(facts),
    ...serverSignals(node, status.listedServers, facts.databases),
    ...writeSignals(node, status),
    ...logSignals(node, status),
    ...transactionSignals(node, status),
    ...takeoverSignals(node, status),
  ]
}

function logSignals(node: string, { databases }: MonitoredStatus): Signal[] {
  return databases.flatMap(({ name: subject, longLogBytes: bytes }): Signal[] =>
    bytes === undefined
      ? []
      : [
          {
            rule: 'longLog',
            subject,
            node,
            value: 1,
            detail: `it has ${Math.round(bytes / 2 ** 20)} MiB`,
          },
        ],
  )
}

/** Reports local primaries that refuse writes, which other members may take for healthy. */
function writeSignals(node: string, status: MonitoredStatus): Signal[] {
  return status.databases.flatMap(({ name: subject, writeProblem }): Signal[] => {
    if (writeProblem === undefined) return []
    const { reason: detail, nextStep } = writeProblem
    const remedy = lacksAgreement(status) ? AGREEMENT_FIRST : nextStep
    return [{ rule: 'writesRefused', subject, node, value: 1, detail, remedy }]
  })
}
