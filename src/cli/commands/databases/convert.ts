/** `rdb db:convert`: brings a DuckDB file to the storage version that enforces foreign keys. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { addHelp } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { counted } from '../../output/format.ts'
import { unmarked } from '../../own-arguments.ts'

export function configureConvert(command: Command, context: CliContext): void {
  command
    .argument('<path>', 'a .duckdb file that no node serves at the moment')
    .option('--json', 'print JSON')
  addHelp(command, {
    notes: `Changes the file in place. Foreign keys that were accepted with a warning are enforced afterwards; if a row violates one, nothing changes. DuckDB before 2.0 can no longer open the file, so keep a copy if you may go back. A primary with failover=auto or sync=1 refuses a changed file, so turn these off with rdb db:failover before you stop it.`,
    examples: ['rdb db:convert /srv/shop.duckdb'],
  })
  command.action(async (given: string, { json }: { readonly json?: true }) => {
    const path = resolve(context.cwd, String(unmarked(given)))
    const { convertDatabase } = await import('../../../node/databases/convert-database.ts')
    const keys = await convertDatabase(path)
    if (json === true)
      return await context.stdout.write(`${JSON.stringify({ path, enforcedKeys: keys })}\n`)
    const enforced =
      keys.length === 0 ? '' : `Now enforced: ${counted(keys.length, 'foreign key')}.\n`
    await context.stdout.write(`${path} has the storage version of DuckDB 2.0.\n${enforced}`)
  })
}
