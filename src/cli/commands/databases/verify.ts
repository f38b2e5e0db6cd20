/** `rdb db:verify`: compares all copies of a database by their hashes. */
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import type { VerificationView } from '../../../databases/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { counted, formatBytes } from '../../output/format.ts'
import { progressText } from '../../output/replication-text.ts'
import { drawTable } from '../../output/table.ts'

const clearLine = '\r\u001b[K'

export function configureVerify(command: Command, context: CliContext): void {
  command.argument('[database]', 'name of the database; not needed if there is only one')
  viewCommand(command, context, {
    notes:
      'Each source and follower hashes all of its files, while queries and writes go on. Other copies are compared by the digests of their tables. A damaged follower mends itself. The exit code is 1 if a copy differs or is damaged.',
    examples: ['rdb db:verify users_prod', 'rdb db:verify users_prod --json | jq .isComplete'],
    look: async (node, _flags: ViewFlags, database?: string) =>
      await verify(node, await node.databaseOf(database), context),
    text: (view) => verificationText(view, context.stdout),
    exitCode: ({ hasDifferences }) => Number(hasDifferences),
  })
}

async function verify(
  node: LocalNode,
  database: string,
  { stderr }: CliContext,
): Promise<VerificationView> {
  const show = async (text: string): Promise<void> => {
    if (stderr.isTerminal) await stderr.write(Buffer.from(clearLine + text))
  }
  try {
    for await (const progress of node.stream('database-verify', { database })) {
      if (progress.kind === 'done') return progress.view
      await show(progress.totalBytes === 0 ? 'Reading…' : `Hashing: ${progressText(progress)}`)
    }
  } finally {
    await show('')
  }
  throw new MeshError('ERR_NO_NODE', 'the node stopped before all copies were compared')
}

function verificationText(
  { database, hasDifferences, isComplete, copies }: VerificationView,
  output: TextOutput,
): string {
  const table = drawTable(
    [
      { title: 'Location' },
      { title: 'Result' },
      { title: 'Sequence', align: 'right', priority: 3 },
      { title: 'Digest', priority: 1 },
      { title: 'Hashed', align: 'right', priority: 2 },
    ],
    copies.map(({ node, part, verdict, sequence, digest, hashedBytes }) => [
      node,
      verdict === 'differs' || verdict === 'damaged'
        ? output.style('red', verdict)
        : verdict.replace('-', ' '),
      String(sequence ?? '–'),
      digest?.slice(0, 12) ?? '–',
      part === 'plain' ? '–' : formatBytes(hashedBytes),
    ]),
    output,
  )
  const notes = copies.flatMap(({ node, note }) => (note === null ? [] : `${node}: ${note}\n`))
  const summary = hasDifferences
    ? `The copies of ${database} are not equal.`
    : !isComplete
      ? `No difference was found, but not all copies of ${database} were compared.`
      : copies.length === 1
        ? `${database} has only one copy.`
        : `All ${counted(copies.length, 'copy', 'copies')} of ${database} are equal.`
  return `${table}${notes.join('')}${summary}\n`
}
