import type { Command } from 'commander'
import { softwareBuild, softwareVersion } from '../../../base/version.ts'
import { wireVersion } from '../../../mesh/transport/cluster.ts'
import { addHelp, jsonText } from '../../command.ts'
import type { CliContext } from '../../context.ts'

export function configureVersion(command: Command, context: CliContext): void {
  command.option('--json', 'print JSON, with the protocol version and the platform')
  addHelp(command, { examples: ['rdb version', 'rdb version --json | jq .wire'] })
  command.action(async ({ json }: { readonly json?: true }) => {
    if (json !== true) return await writeVersion(context)
    const { platform, arch, versions } = process
    await context.stdout.write(
      jsonText({
        software: softwareVersion,
        build: softwareBuild,
        wire: wireVersion,
        node: versions.node,
        platform: `${platform}-${arch}`,
      }),
    )
  })
}

export async function writeVersion({ stdout }: Pick<CliContext, 'stdout'>): Promise<void> {
  const build = softwareBuild === null ? '' : `, build ${softwareBuild}`
  await stdout.write(`rdb ${softwareVersion} (node ${process.versions.node}${build})\n`)
}
