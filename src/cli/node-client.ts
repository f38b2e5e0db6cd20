/** Connects a command that runs statements to the local node, or to any node by its address. */
import type { Command } from 'commander'
import { ERRORS, MeshError } from '../base/errors.ts'
import type { Client, ConnectOptions } from '../client/types.ts'
import { defaultClusterLabel } from '../mesh/transport/cluster.ts'
import { isNodeAddress } from './command.ts'
import type { CliContext } from './context.ts'

export interface AddressFlags {
  readonly node?: string
  readonly cluster?: string
}

export function addAddressOptions(command: Command): void {
  command
    .option(
      '--node <name>',
      'name of the node, if several run on this host; or host:port of any node, which needs a cluster key in --data-dir',
    )
    .option(
      '--cluster <label>',
      'with --node host:port: the label of its cluster (env REEDBASE_CLUSTER, default reedbase)',
    )
}

export async function connectToNode(
  { node, cluster }: AddressFlags,
  options: ConnectOptions & { readonly dataDir: string },
  { modules, env }: Pick<CliContext, 'modules' | 'env'>,
): Promise<Client> {
  const label = cluster ?? env['REEDBASE_CLUSTER'] ?? defaultClusterLabel
  const remote = isNodeAddress(node) ? { node, keyringDir: options.dataDir, cluster: label } : {}
  try {
    const { connect } = await modules.client()
    return await connect({ ...options, ...remote })
  } catch (error) {
    throw withNodeFlag(error)
  }
}

/** Mentions `--node`, which only these commands take as an address. */
function withNodeFlag(error: unknown): unknown {
  if (
    !(error instanceof MeshError) ||
    error.code !== 'ERR_NO_NODE' ||
    error.nextStep !== ERRORS.ERR_NO_NODE.nextStep
  )
    return error
  return new MeshError('ERR_NO_NODE', error.message, {
    nextStep: error.nextStep.replace('--data-dir', '--data-dir or --node'),
    details: error.details,
    cause: error,
  })
}
