/** `rdb users:…`: users of PostgreSQL clients, whom every node of the mesh knows. */
import { randomBytes } from 'node:crypto'
import type { Command } from 'commander'
import { makeFolder } from '../../../mesh/membership/keys/keyring-file.ts'
import { loadUsers, saveUsers } from '../../../servers/access/users/users-file.ts'
import { applyUserCommand, type UserCommand } from '../../../servers/access/users/core/commands.ts'
import {
  presentUsers,
  USER_DATABASES_MAX,
  type Users,
} from '../../../servers/access/users/core/users.ts'
import { MeshError } from '../../../base/errors.ts'
import type { UserChangeView } from '../../../servers/access/users/views.ts'
import { databaseNameForm, labelForm } from '../../../base/name-forms.ts'
import { jsonText, nodeCommand, type ViewFlags, viewCommand } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { type PasswordFlags, readNewPassword } from './new-password.ts'
import type { LocalNode } from '../../local-node.ts'
import { repeated } from '../../flag-values.ts'
import { noteReaderRole } from './reader-role.ts'
import { MONITOR_FLAG, type Rights, rightsTable, rightsText } from './rights.ts'

interface AddFlags extends ViewFlags, PasswordFlags {
  readonly readOnly?: true
  readonly monitor?: true
  readonly database?: readonly string[]
}

const passwordNotes =
  'Asks for the password on a terminal, or reads it from stdin. A SCRAM-SHA-256 verifier from pg_authid may stand for the password.'

export function configureUsersAdd(command: Command, context: CliContext): void {
  addPasswordOptions(command)
    .option('--read-only', 'refuse statements that write')
    .option(...MONITOR_FLAG)
    .option(
      '--database <name>',
      'a database that the user may use; repeat it for several (default: all)',
      repeated,
    )
  nodeCommand(command, context, {
    notes: `${passwordNotes} Every node of the mesh then knows the user. Once there is a user, PostgreSQL clients need a name and a password, also on this host.`,
    examples: [
      'rdb users:add ann',
      'rdb users:add grafana --read-only --database flights --password-file grafana.txt',
    ],
    run: async (node, flags: AddFlags, name: string) => {
      const { readOnly, monitor, database } = flags
      checkNames(name, database ?? [])
      for (const wanted of database ?? []) await noteUnserved(wanted, node, context)
      const isFirst = presentUsers(await loadUsers(node.dataDir)).length === 0
      const verifier = await readVerifier(name, flags, { context, node })
      const access = {
        verifier,
        databases: database ?? 'all',
        writes: readOnly !== true,
        ...(monitor === true ? { monitors: true } : {}),
      } as const
      const done = `${name} may ${rightsText(access)}`
      await change(node, { action: 'add', name, access }, { flags, context, done })
      if (isFirst)
        await context.stderr.write(
          `note: ${name} is the first user. From now on all PostgreSQL clients need a name and a password, also those of the node's own Unix user.\n`,
        )
      if (readOnly === true) await noteReaderRole(node, context)
    },
  })
}

export function configureUsersPassword(command: Command, context: CliContext): void {
  addPasswordOptions(command)
  nodeCommand(command, context, {
    notes: `${passwordNotes} Open sessions go on.`,
    examples: ['rdb users:password ann'],
    run: async (node, flags: AddFlags, name: string) => {
      checkNames(name, [])
      const verifier = await readVerifier(name, flags, { context, node })
      const done = `${name} has another password`
      await change(node, { action: 'password', name, verifier }, { flags, context, done })
    },
  })
}

export function configureUsersRemove(command: Command, context: CliContext): void {
  command.argument('<name>', 'name of the user').option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `Ends the user's sessions. Without any user, only a node's own Unix user gets in without a password.`,
    examples: ['rdb users:remove ann'],
    run: async (node, flags: ViewFlags, name: string) => {
      checkNames(name, [])
      const done = `${name} is removed`
      await change(node, { action: 'remove', name }, { flags, context, done })
      if (presentUsers(await loadUsers(node.dataDir)).length === 0)
        await context.stderr.write(
          `note: ${name} was the last user. Each node's own Unix user now needs no password at the PostgreSQL port.\n`,
        )
    },
  })
}

export function configureUsersList(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    examples: ['rdb users:list'],
    look: async (node) => shownUsers(await loadUsers(node.dataDir)),
    text: (users) => rightsTable(users, 'Changed', (user) => user.changedWallMs, context.stdout),
  })
}

/** Warns of a misspelt database. The user may still be added before the database. */
async function noteUnserved(
  database: string,
  node: LocalNode,
  { stderr }: CliContext,
): Promise<void> {
  try {
    await node.ask('nodes', { database })
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    // The databases of the mesh are unknown without a running node.
    if (error.code === 'ERR_NO_NODE') return
    if (error.code !== 'ERR_DATABASE_UNKNOWN') throw error
    await stderr.write(`note: ${error.message}\n`)
  }
}

function addPasswordOptions(command: Command): Command {
  return command
    .argument('<name>', 'name of the user')
    .option('--password-file <path>', 'file with the password on one line')
    .option('--json', 'print JSON')
}

async function readVerifier(
  name: string,
  flags: PasswordFlags,
  { context, node }: { readonly context: CliContext; readonly node: LocalNode },
): Promise<string> {
  const { verifierOfPassword } = await import('../../../servers/postgres/login/password.ts')
  return verifierOfPassword(await readNewPassword(name, flags, context, node.signal))
}

/** Changes a user through the running node, which notifies its peers, or in the data folder. */
async function change(
  node: LocalNode,
  command: UserCommand,
  {
    flags,
    context,
    done,
  }: { readonly flags: ViewFlags; readonly context: CliContext; readonly done: string },
): Promise<void> {
  const view = await node.onlineOrOffline<UserChangeView | null>(
    () => node.ask('users-change', { command }),
    async () => {
      const tag = randomBytes(4).toString('hex')
      const moment = { nowWallMs: context.wallMs(), tag }
      await makeFolder(node.dataDir)
      await saveUsers(
        node.dataDir,
        applyUserCommand(await loadUsers(node.dataDir), command, moment),
      )
      return null
    },
  )
  const { stdout, stderr } = context
  if (flags.json === true)
    return await stdout.write(jsonText({ name: command.name, members: view?.members ?? [] }))
  if (view === null)
    return await stdout.write(
      `${done}. No node is running here; the others learn it when this one starts.\n`,
    )
  const running = view.members.filter(({ isUp }) => isUp)
  const missing = running.filter(({ agrees }) => !agrees)
  const reached = running.length - missing.length
  await stdout.write(
    running.length === 0
      ? `${done}.\n`
      : `${done}, here and on ${reached} of ${running.length} other running nodes.\n`,
  )
  for (const { name, problem } of missing)
    await stderr.write(`note: ${name} does not know it yet: ${problem ?? 'no answer'}\n`)
  const down = view.members.filter(({ isUp }) => !isUp).map(({ name }) => name)
  if (down.length > 0)
    await stderr.write(`note: ${down.join(', ')}: down, learns it when it returns\n`)
}

/** @throws MeshError ERR_OPTION_INVALID */
function checkNames(name: string, databases: readonly string[]): void {
  if (!labelForm.test(name))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `a user cannot be called ${JSON.stringify(name.slice(0, 100))}`,
      {
        nextStep:
          'Use up to 63 letters, digits, dots, hyphens and underscores, a letter or digit first.',
      },
    )
  const wrong = databases.find((database) => !databaseNameForm.test(database))
  if (wrong !== undefined)
    throw new MeshError('ERR_OPTION_INVALID', `--database is ${JSON.stringify(wrong)}`, {
      nextStep: 'Name a database, as rdb db:databases does.',
    })
  if (databases.length > USER_DATABASES_MAX)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `a user may be limited to at most ${USER_DATABASES_MAX} databases, not ${databases.length}`,
      { nextStep: 'Leave out --database to allow all.' },
    )
}

interface ShownUser extends Rights {
  readonly name: string
  readonly changedWallMs: number
}

function shownUsers(users: Users): ShownUser[] {
  return presentUsers(users).map(
    ({ name, version, access: { databases, writes, monitors = false } }) => ({
      name,
      databases,
      writes,
      monitors,
      changedWallMs: version,
    }),
  )
}
