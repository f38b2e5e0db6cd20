/** `rdb keys:…`: the cluster keys that let nodes into the mesh. */
import { join } from 'node:path'
import type { Command } from 'commander'
import {
  addKey,
  generateKey,
  listKeys,
  loadKeyring,
} from '../../../mesh/membership/keys/keyring-file.ts'
import { MeshError } from '../../../base/errors.ts'
import type { KeysMemberView, KeysView } from '../../../mesh/membership/keys/views.ts'
import { keyFingerprint } from '../../../mesh/transport/cluster.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { drawTable } from '../../output/table.ts'

export function configureGenerate(command: Command, context: CliContext): void {
  command
    .option('--use', 'use the new key immediately; the first key of a keyring always is')
    .option('--print', 'also print the secret, with which anyone can join the mesh')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    isOwnFolder: true,
    examples: ['rdb keys:generate', 'rdb keys:generate --data-dir /var/lib/reedbase'],
    run: async (
      node,
      flags: ViewFlags & { readonly use?: true; readonly print?: true },
    ): Promise<void> => {
      const { dataDir } = node
      const { inUse } = await loadKeyring(dataDir)
      const use = inUse === null || flags.use === true
      if (use && inUse !== null && (await isRunning(node)))
        throw new MeshError(
          'ERR_OPTION_INVALID',
          `--use cannot change the key of the node that is running on ${dataDir}`,
          { nextStep: 'Leave out --use, then run rdb keys:install and rdb keys:use.' },
        )
      const key = generateKey()
      await addKey(dataDir, key, { use })
      const path = join(dataDir, 'keyring')
      const fingerprint = keyFingerprint(key)
      const secret = flags.print === true ? Buffer.from(key).toString('base64url') : undefined
      await context.stdout.write(
        flags.json === true
          ? jsonText({ fingerprint, path, inUse: use, key: secret })
          : `Cluster key ${fingerprint} is in ${path}${use ? ' and in use' : ', not in use yet'}.\n${secret === undefined ? '' : `${secret}\n`}`,
      )
      await context.stderr.write(
        inUse === null
          ? `next: Start this node, then bring the key to each other one with rdb invite. Or copy ${path} to their data folders, with mode 0600.\n`
          : rotationSteps(fingerprint, keyFingerprint(inUse), path),
      )
    },
  })
}

export function configureList(command: Command, context: CliContext): void {
  command.option('--mesh', 'ask every member which keys it has').option('--json', 'print JSON')
  nodeCommand(command, context, {
    examples: ['rdb keys:list', 'rdb keys:list --mesh'],
    run: (node, flags: ViewFlags & { readonly mesh?: true }) =>
      flags.mesh === true ? listMesh(node, flags, context) : listOwn(node.dataDir, flags, context),
  })
}

export function configureInstall(command: Command, context: CliContext): void {
  rotationCommand(command, context, {
    notes: `Reads the keys that rdb keys:generate added to the keyring file, and sends every key of the local node to every member. A member saves the keys before it confirms, and keeps using its old one.`,
    examples: ['rdb keys:generate', 'rdb keys:install'],
    ask: (node) => node.ask('keys-install'),
    outcomeOf: (view) => ({
      done: `${view.fingerprints.length} ${view.fingerprints.length === 1 ? 'key is' : 'keys are'} installed`,
      next: nextRotationStep(view) ?? 'Add a key with rdb keys:generate.',
    }),
  })
}

export function configureUse(command: Command, context: CliContext): void {
  rotationCommand(addFingerprint(command), context, {
    notes: `Every member then uses this key for the connections it opens and the datagrams it sends. Members still accept the other keys.`,
    examples: ['rdb keys:use 3f9a0c2e'],
    ask: (node, _flags, fingerprint) => node.ask('keys-use', { fingerprint }),
    outcomeOf: (view) => ({
      done: `The key ${view.fingerprints[0] ?? ''} is in use`,
      next: removalStep(view) ?? nextRotationStep(view) ?? 'Nothing: it is the only key.',
    }),
  })
}

export function configureRemove(command: Command, context: CliContext): void {
  addFingerprint(command).option(
    '--force',
    'remove the key even if a running member does not say which key it uses',
  )
  rotationCommand(command, context, {
    notes: `Fails while a member uses the key. A node that has only this key can rejoin when the keyring file is copied to it.`,
    examples: ['rdb keys:remove 81d2e7aa'],
    ask: (node, { force = false }, fingerprint) => node.ask('keys-remove', { fingerprint, force }),
    outcomeOf: (view, fingerprint) => ({
      done: `The key ${view.removed.findLast((one) => one.startsWith(fingerprint)) ?? fingerprint} is removed`,
      next: removalStep(view) ?? 'Check the result with rdb keys:list --mesh.',
    }),
  })
}

/** Returns the step that continues a rotation, wherever it was interrupted. Null with one key. */
function nextRotationStep(view: KeysView): string | null {
  const { fingerprints, retired, unused } = view
  const [inUse = '', ...others] = fingerprints
  const fresh = unused.at(-1)
  if (fresh !== undefined) return `Replace ${inUse} on all members: rdb keys:use ${fresh}`
  const unknown = others.findLast((fingerprint) => !retired.includes(fingerprint))
  return unknown === undefined
    ? removalStep(view)
    : `If ${unknown} is the new key, run rdb keys:use ${unknown}. If it is an old one, run rdb keys:remove ${unknown}.`
}

function removalStep({ retired: [old] = [] }: KeysView): string | null {
  return old === undefined ? null : `Remove the old key from all members: rdb keys:remove ${old}`
}

function addFingerprint(command: Command): Command {
  return command.argument('<fingerprint>', 'the key: the first digits of its fingerprint')
}

interface RotationStep {
  readonly notes: string
  readonly examples: readonly string[]
  readonly ask: (
    node: LocalNode,
    flags: { readonly force?: boolean },
    fingerprint: string,
  ) => Promise<KeysView>
  /** Names the completed step and the next one of a key rotation. */
  readonly outcomeOf: (
    view: KeysView,
    fingerprint: string,
  ) => { readonly done: string; readonly next: string }
}

/** Defines a step of a key rotation, which every member confirms. */
function rotationCommand(
  command: Command,
  context: CliContext,
  { ask, outcomeOf, ...help }: RotationStep,
): void {
  nodeCommand(command.option('--json', 'print JSON'), context, {
    ...help,
    run: async (node, flags: ViewFlags & { readonly force?: true }, fingerprint: string) => {
      const view = await ask(node, flags, fingerprint)
      if (flags.json === true) await context.stdout.write(jsonText(view))
      else await reportStep(view, outcomeOf(view, fingerprint), context)
    },
  })
}

/** @throws MeshError ERR_KEYS_INCOMPLETE if a running member did not confirm */
async function reportStep(
  view: KeysView,
  { done, next }: { readonly done: string; readonly next: string },
  { stdout, stderr }: CliContext,
): Promise<void> {
  await stdout.write(keysTable(view, stdout))
  const unconfirmed = view.members.filter(isUnconfirmed).map(({ name }) => name)
  if (unconfirmed.length > 0)
    throw new MeshError(
      'ERR_KEYS_INCOMPLETE',
      `${done} here, but not on ${unconfirmed.join(', ')}`,
      {
        details: { members: unconfirmed.join(', ') },
      },
    )
  const down = view.members.filter(({ isUp }) => !isUp).map(({ name }) => name)
  const confirmed = view.members.length - down.length
  await stdout.write(
    `${done} here and on ${confirmed === 1 ? 'the other running member' : `all ${confirmed} other running members`}.\n`,
  )
  if (down.length > 0)
    await stderr.write(
      `note: ${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} down. A member that comes back gets the new keys if it still has one of them. Otherwise copy the keyring file to it.\n`,
    )
  await stderr.write(`next: ${next}\n`)
}

async function listOwn(dataDir: string, flags: ViewFlags, context: CliContext): Promise<void> {
  const { stdout, stderr } = context
  const keys = listKeys(await loadKeyring(dataDir))
  if (flags.json === true) return await stdout.write(jsonText(keys))
  for (const { fingerprint, inUse } of keys)
    await stdout.write(`${fingerprint}${inUse ? ' in use' : ''}\n`)
  if (keys.length === 0)
    await stderr.write(`No cluster key in ${dataDir}. Create one with rdb keys:generate.\n`)
}

async function listMesh(node: LocalNode, flags: ViewFlags, context: CliContext): Promise<void> {
  const { stdout, stderr } = context
  const view = await node.ask('keys-list', { mesh: true })
  if (flags.json === true) return await stdout.write(jsonText(view))
  await stdout.write(keysTable(view, stdout))
  const unconfirmed = view.members.filter(isUnconfirmed).map(({ name }) => name)
  if (unconfirmed.length > 0)
    await stderr.write(
      `next: Repeat rdb keys:install or rdb keys:use, because ${unconfirmed.join(', ')} did not complete the last step.\n`,
    )
  const next = unconfirmed.length > 0 ? null : nextRotationStep(view)
  if (next !== null) await stderr.write(`next: ${next}\n`)
}

function isUnconfirmed({ isUp, agrees }: KeysMemberView): boolean {
  return isUp && !agrees
}

async function isRunning(node: LocalNode): Promise<boolean> {
  try {
    await node.ask('keys-list', { mesh: false })
    return true
  } catch (error) {
    if (error instanceof MeshError && error.code === 'ERR_NO_NODE') return false
    throw error
  }
}

function rotationSteps(fingerprint: string, oldFingerprint: string, path: string): string {
  return `next: In a running mesh, replace the old key in three steps:
  1. rdb keys:install                  sends ${fingerprint} to every member
  2. rdb keys:use ${fingerprint}     makes every member use it
  3. rdb keys:remove ${oldFingerprint}  removes the old key from every member
If no node is running, copy ${path} to every node before you start it.
`
}

function keysTable({ fingerprints, members }: KeysView, output: TextOutput): string {
  const keyCells = ([inUse = '–', ...others]: readonly string[]): string[] => [
    inUse,
    others.join(', ') || '–',
  ]
  const rows = members.map((member) => {
    const { name, isUp, problem, agrees } = member
    if (member.fingerprints !== null)
      return [
        name,
        ...keyCells(member.fingerprints),
        agrees ? '' : output.style('yellow', 'differs from this node'),
      ]
    // Show only the headline; --json has the whole problem.
    const [headline] = (problem ?? 'no answer').split(': ', 1)
    const note = isUp
      ? output.style('red', `did not confirm: ${headline ?? ''}`)
      : output.style('yellow', 'down')
    return [name, '?', '?', note]
  })
  return drawTable(
    [{ title: 'Name' }, { title: 'In use' }, { title: 'Also held' }, { title: 'Note' }],
    [['this node', ...keyCells(fingerprints), ''], ...rows],
    output,
  )
}
