/** `rdb tokens:…`: tokens of HTTP clients, each with a name and rights. */
import { createHash, randomBytes } from 'node:crypto'
import type { Command } from 'commander'
import {
  HTTP_TOKENS_MAX,
  type HttpToken,
  loadHttpTokens,
  saveHttpTokens,
} from '../../../servers/access/tokens/tokens-file.ts'
import { MeshError } from '../../../base/errors.ts'
import { databaseNameForm, labelForm } from '../../../base/name-forms.ts'
import { makeFolder } from '../../../mesh/membership/keys/keyring-file.ts'
import { jsonText, nodeCommand, type ViewFlags, viewCommand } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { repeated } from '../../flag-values.ts'
import { noteReaderRole } from './reader-role.ts'
import { MONITOR_FLAG, rightsTable, rightsText } from './rights.ts'

interface AddFlags extends ViewFlags {
  readonly readOnly?: true
  readonly monitor?: true
  readonly database?: readonly string[]
}

export function configureTokensAdd(command: Command, context: CliContext): void {
  command
    .argument('<name>', 'name of the client, shown in the query log')
    .option('--read-only', 'refuse statements that write')
    .option(...MONITOR_FLAG)
    .option(
      '--db, --database <name>',
      'a database that the client may use; repeat it for several (default: all)',
      repeated,
    )
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `Prints the token once; the data folder keeps only its digest. Once a node has a token, HTTP asks every client for one, except for health checks.`,
    examples: [
      'rdb tokens:add grafana --read-only',
      'rdb tokens:add webshop --database orders --database stock',
    ],
    run: async (node, { readOnly, monitor, database, json }: AddFlags, name: string) => {
      const tokens = await loadHttpTokens(node.dataDir)
      checkNew(name, database ?? [], tokens)
      const secret = randomBytes(32).toString('hex')
      const token: HttpToken = {
        name,
        digest: createHash('sha256').update(secret).digest('hex'),
        databases: database ?? 'all',
        writes: readOnly !== true,
        monitors: monitor === true,
        createdWallMs: context.wallMs(),
      }
      await makeFolder(node.dataDir)
      await saveHttpTokens(node.dataDir, [...tokens, token])
      const { digest: _, ...shown } = token
      await context.stdout.write(
        json === true ? jsonText({ ...shown, token: secret }) : `${secret}\n`,
      )
      await reportReload(node, context, `${name} may ${rightsText(token)}`)
      if (readOnly === true) await noteReaderRole(node, context)
    },
  })
}

export function configureTokensList(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    examples: ['rdb tokens:list'],
    look: async (node) =>
      (await loadHttpTokens(node.dataDir)).map(({ digest: _, ...token }) => token),
    text: (tokens) =>
      rightsTable(tokens, 'Created', (token) => token.createdWallMs, context.stdout),
  })
}

export function configureTokensRemove(command: Command, context: CliContext): void {
  command.argument('<name>', 'name of the client').option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `The token is refused at once, and its browser sessions end. Without any token, only the Unix user of the node gets in.`,
    examples: ['rdb tokens:remove grafana'],
    run: async (node, { json }: ViewFlags, name: string) => {
      const tokens = await loadHttpTokens(node.dataDir)
      const others = tokens.filter((token) => token.name !== name)
      if (others.length === tokens.length)
        throw new MeshError('ERR_OPTION_INVALID', `no token is called ${name}`, {
          nextStep: 'List the tokens with rdb tokens:list.',
        })
      await saveHttpTokens(node.dataDir, others)
      try {
        await reportReload(node, context, `The token ${name} is removed`)
      } catch (error) {
        // Restore the file, because the node keeps its old tokens after a failed reload.
        await saveHttpTokens(node.dataDir, tokens)
        if (!(error instanceof MeshError && error.code === 'ERR_HTTP_UNPROTECTED')) throw error
        throw new MeshError(
          'ERR_HTTP_UNPROTECTED',
          `${name} is the only token, and other hosts reach the HTTP port of this node`,
          { nextStep: 'Create another token first: rdb tokens:add NAME.', cause: error },
        )
      }
      if (json === true) await context.stdout.write(jsonText({ name, tokensLeft: others.length }))
    },
  })
}

/** @throws MeshError ERR_OPTION_INVALID */
function checkNew(name: string, databases: readonly string[], tokens: readonly HttpToken[]): void {
  const refuse = (message: string, nextStep: string): MeshError =>
    new MeshError('ERR_OPTION_INVALID', message, { nextStep })
  if (!labelForm.test(name))
    throw refuse(
      `a token cannot be called ${JSON.stringify(name)}`,
      'Use up to 63 letters, digits, dots, hyphens and underscores, a letter or digit first.',
    )
  if (tokens.some((token) => token.name === name))
    throw refuse(
      `there is a token ${name}`,
      `Choose another name, or remove the old one first: rdb tokens:remove ${name}`,
    )
  const wrong = databases.find((database) => !databaseNameForm.test(database))
  if (wrong !== undefined)
    throw refuse(
      `--database is ${JSON.stringify(wrong)}`,
      'Name a database, as rdb db:databases does.',
    )
  if (tokens.length >= HTTP_TOKENS_MAX)
    throw refuse(`${HTTP_TOKENS_MAX} tokens exist, which is the limit`, 'Remove unused tokens.')
}

/** Makes the running node reload the tokens, and reports when the change takes effect. */
async function reportReload(node: LocalNode, context: CliContext, done: string): Promise<void> {
  try {
    await node.ask('reload')
    await context.stderr.write(`${done}.\n`)
  } catch (error) {
    if (!(error instanceof MeshError && error.code === 'ERR_NO_NODE')) throw error
    await context.stderr.write(`${done}, from the next start of the node.\n`)
  }
}
