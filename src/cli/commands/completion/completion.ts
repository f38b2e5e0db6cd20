/** `rdb completion`, and the hidden `rdb complete` that its scripts run at each Tab. */
import { stripVTControlCharacters } from 'node:util'
import { Argument, type Command } from 'commander'
import { DATABASE_PREFIX, MESH_SETTING_KEYS } from '../../../node/mesh-settings/apply-settings.ts'
import { OPTION_TABLE } from '../../../node/config/table.ts'
import type { MemberView } from '../../../mesh/membership/views.ts'
import { addHelp, findDataDir } from '../../command.ts'
import { type Offer, offersFor, type ValueKind } from './offers.ts'
import { completionScripts, type ShellName, shells } from './scripts.ts'
import type { CliContext } from '../../context.ts'
import { LocalNode } from '../../local-node.ts'
import { listed } from '../../output/format.ts'

/** Maximum time to ask the local node for names, while the user waits at the prompt. */
const lookupTimeoutMs = 500
const meaningCharactersMax = 100
const offersMax = 1_000
/** Characters that no shell expands, runs or splits at. */
const plainForm = /^[A-Za-z0-9_.:,/=+@~-]*$/

export function configureCompletion(command: Command, context: CliContext): void {
  command.addArgument(new Argument('<shell>', 'the shell that loads the script').choices(shells))
  addHelp(command, {
    notes: `Completes commands, options and their values, and the databases, members and zones that the local node knows. Load it when a shell starts:
  bash: echo 'source <(rdb completion bash)' >> ~/.bashrc
  zsh:  echo 'source <(rdb completion zsh)' >> ~/.zshrc    (after compinit)
  fish: rdb completion fish > ~/.config/fish/completions/rdb.fish`,
    examples: [
      'source <(rdb completion bash)',
      'rdb completion zsh > ~/.zfunc/_rdb',
      'rdb completion fish | source',
    ],
  })
  command.action((shell: ShellName) => context.stdout.write(completionScripts[shell]))
}

/** Prints no errors, because they would garble the line that the user is typing. */
export function configureComplete(command: Command, context: CliContext): void {
  // The words are the arguments and options of another command.
  command.argument('[words...]').allowUnknownOption().allowExcessArguments().helpOption(false)
  command.action(async () => {
    if (command.parent !== null) await context.stdout.write(await complete(command.parent, context))
  })
}

async function complete(program: Command, context: CliContext): Promise<string> {
  const args = (program as unknown as { readonly rawArgs: readonly string[] }).rawArgs
  const words = args.slice(args.indexOf('--') + 1)
  const nodeChoices = (flag: string): readonly string[] | null =>
    OPTION_TABLE.find((option) => option.flag === flag)?.form.choices ?? null
  const { offers, values } = offersFor({ program, words, nodeChoices })
  const { kind, prefix } = values
  if (kind === 'files' || kind === 'folders') return `${offerLines(offers)}:${kind}\n`
  const typed = (words.at(-1) ?? '').slice(prefix.length)
  const known = kind === 'none' ? [] : await knownValues(kind, words, context)
  return offerLines([
    ...offers,
    ...known
      .filter(({ value }) => value.startsWith(typed))
      .map(({ value, meaning }) => ({ value: `${prefix}${value}`, meaning })),
  ])
}

async function knownValues(
  kind: ValueKind,
  words: readonly string[],
  context: CliContext,
): Promise<Offer[]> {
  try {
    const [dataDir, named] = ['--data-dir', '--node'].map((flag) => valueOf(flag, words))
    const folder = await findDataDir(
      {
        ...(dataDir === undefined ? {} : { dataDir }),
        ...(named === undefined ? {} : { node: named }),
      },
      context,
    )
    const node = new LocalNode(context, folder, AbortSignal.timeout(lookupTimeoutMs))
    if (kind === 'settings') return await settingKeys(node)
    if (kind === 'tables') return await tableValues(node, words)
    if (kind === 'databases') return await databaseValues(node)
    if (kind !== 'fingerprints') return memberValues(kind, await node.ask('members'))
    const { fingerprints } = await node.ask('keys-list', { mesh: false })
    return fingerprints.map((value, index) => ({ value, meaning: index === 0 ? 'in use' : '' }))
  } catch {
    // Offer nothing if the node does not answer.
    return []
  }
}

/** Offers the keys of mesh-wide settings, including those of databases. */
async function settingKeys(node: LocalNode): Promise<Offer[]> {
  const options = MESH_SETTING_KEYS.map((value) => ({
    value,
    meaning: OPTION_TABLE.find(({ key }) => key === value)?.help ?? 'alert rule',
  }))
  const databases = await node.ask('databases')
  return [
    ...options,
    ...databases.map(({ name }) => ({ value: `${DATABASE_PREFIX}${name}`, meaning: 'database' })),
  ]
}

function valueOf(flag: string, words: readonly string[]): string | undefined {
  const at = words.indexOf(flag)
  return at >= 0
    ? words[at + 1]
    : words.find((word) => word.startsWith(`${flag}=`))?.slice(flag.length + 1)
}

/** Offers the databases that members announce, then those of listed servers. */
async function databaseValues(node: LocalNode): Promise<Offer[]> {
  const announced = memberValues('databases', await node.ask('members'))
  const status = await node.ask('status').catch(() => null)
  const names = new Set(status?.listedServers.map(({ database }) => database))
  for (const { value } of announced) names.delete(value)
  return [...announced, ...[...names].map((value) => ({ value, meaning: 'on listed servers' }))]
}

/** Offers the tables of the database that the command names. */
async function tableValues(node: LocalNode, words: readonly string[]): Promise<Offer[]> {
  const [, first = ''] = words.filter((word) => !word.startsWith('-'))
  const database = valueOf('--database', words) ?? first
  const reports = await node.ask('tables', { database })
  return reports.map(({ name, files }) => ({ value: name, meaning: listed(files, 1) }))
}

function memberValues(kind: ValueKind, all: readonly MemberView[]): Offer[] {
  const members = all.filter(({ state }) => state !== 'left')
  switch (kind) {
    case 'members':
      return members.map(({ name, state }) => ({ value: name, meaning: state }))
    case 'peerIds':
      return members.map(({ record, name }) => ({ value: record.peerId, meaning: name }))
    case 'zones': {
      const zones = members.flatMap(({ record: { datacenter, rack } }) => [
        datacenter,
        `${datacenter}/${rack}`,
      ])
      return [...new Set(zones)].sort().map((value) => ({ value, meaning: '' }))
    }
    case 'databases': {
      const databases = members.flatMap(({ record }) => record.databases.map(({ name }) => name))
      return [...new Set(databases)].sort().map((value) => {
        const servers = members.filter(({ record }) =>
          record.databases.some(({ name }) => name === value),
        )
        const names = servers.map(({ name }) => name)
        return { value, meaning: `on ${listed(names, 3)}` }
      })
    }
    default:
      return []
  }
}

/** Drops values that a shell would run, and control characters that would move the cursor. */
function offerLines(offers: readonly Offer[]): string {
  return offers
    .filter(({ value }) => plainForm.test(value))
    .slice(0, offersMax)
    .map(({ value, meaning }) => {
      const text = stripVTControlCharacters(meaning).replace(/\s+/g, ' ')
      return `${value}\t${text.slice(0, meaningCharactersMax)}\n`
    })
    .join('')
}
