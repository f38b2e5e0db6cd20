/** Checks a changed list of servers before it replaces the one in use. */
import { MeshError } from '../../../base/errors.ts'
import { parseConnectionTarget } from '../connections/connection-target.ts'
import type { PostgresEngine, PostgresOptions } from '../engine-options.ts'
import { textOf } from '../server-error.ts'
import { probe } from '../watch/probe.ts'
import { resolveServers } from './resolve-servers.ts'

/** `engines` has the servers in use, by address. @throws MeshError ERR_OPTION_INVALID */
export async function checkList(
  options: PostgresOptions,
  engines: ReadonlyMap<string, PostgresEngine>,
): Promise<void> {
  const { database, url, log } = options
  const refuse = (what: string, nextStep: string): MeshError =>
    new MeshError('ERR_OPTION_INVALID', `the new list of servers of ${database} ${what}`, {
      nextStep: `${nextStep} The old list stays in use until you reload again.`,
      details: { database },
    })
  const wanted = await resolveServers(parseConnectionTarget(database, url), options)
  const probes = [...wanted]
    .filter(([address]) => !engines.has(address))
    .map(([address, target]) =>
      probe(target, log, (reading) => ({ ...reading, address })).catch((error: unknown) => {
        throw refuse(
          `has ${address}, where the node cannot log in: ${textOf(error)}`,
          'Correct the address, or start the server and let the node in.',
        )
      }),
    )
  const added = await Promise.all(probes)
  const ready = [...engines].filter(([, engine]) => engine.isReady())
  const staying = ready.filter(([address]) => wanted.has(address))
  const primaries = ready.filter(([, { role }]) => role === 'primary')
  const [primary] = primaries
  const known = (primary ?? staying[0])?.[1].failover.report()
  for (const { address, lineage } of added)
    if (known && lineage && lineage.system !== known.system)
      throw refuse(
        `has ${address}, which belongs to another database system`,
        'Correct the address, or make the server a replica of the primary.',
      )
  const keepsPrimary =
    primaries.some(([address]) => wanted.has(address)) ||
    added.some(({ isPrimary, lineage }) => isPrimary && lineage?.startedUs === known?.startedUs)
  if (primary !== undefined && !keepsPrimary)
    throw refuse(
      `lacks ${primary[0]}, which takes the writes`,
      'Switch over to another server first, or stop this one.',
    )
}
