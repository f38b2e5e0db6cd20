/** `rdb start --background`: starts a node that outlives the command. */
import { MeshError } from '../../../base/errors.ts'
import { isUrl } from '../../../engines/postgres/connections/connection-target.ts'
import { entriesOf } from '../../../databases/options.ts'
import { checkFileOwners } from '../../../databases/local/configured-files.ts'
import { inspectDatabasePath } from '../../../engines/duckdb/database-path.ts'
import { loadNodeConfiguration } from '../../../node/config/options.ts'
import type { NodeStatusView } from '../../../node/status-view.ts'
import { jsonText } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { interruptible, LocalNode } from '../../local-node.ts'
import { argsOf, nodeLogName } from '../../node-process/start-file.ts'
import type { StartPlan } from '../../node-process/start-plan.ts'
import { listed } from '../../output/format.ts'
import { listedDatabases, serverProblems } from '../../output/servers-text.ts'
import { warnOfPackages, warnOfUrl } from '../../output/start-warnings.ts'
import { showFetching } from '../databases/fetch-progress.ts'
import { noteOwnerSecret } from './owner-note.ts'
import { startInBackground } from './measurement.ts'

const databasesShown = 5
/** A small database has arrived by then, and a follower knows whether it may fetch one. */
const FETCH_WAIT_MS = 6_000

/** @throws MeshError ERR_START_FAILED with the end of the log, or any error of `rdb start` */
export async function startBackground(
  { flags, defaultName, notes }: StartPlan,
  context: CliContext,
  { isJson }: { readonly isJson: boolean },
): Promise<void> {
  const { env, cwd, stdout, stderr } = context
  // Check options and paths here, so that the error is not buried in a log and no data folder is
  // created for a start that must fail.
  const { options } = loadNodeConfiguration({ flags, env, cwd, defaultName })
  for (const { name, path, role, follow } of options.databases)
    if (follow === undefined && !isUrl(path)) await inspectDatabasePath(name, path, role)
  await checkFileOwners(options)
  const { dataDir } = options
  for (const note of notes) await stderr.write(`${note}.\n`)
  await interruptible(context, async (signal) => {
    const node = new LocalNode(context, dataDir, signal)
    const args = argsOf(flags, { withSecrets: true })
    await startInBackground(node, { args, env, cwd }, context)
    await warnOfPackages(context)
    await noteOwnerSecret(dataDir, context)
    for (const { name, path } of entriesOf(options)) await warnOfUrl(name, path, context)
    const followed = options.databases.filter(({ follow }) => follow !== undefined)
    // A terminal has one line for the progress.
    const remarks = await Promise.all(
      followed.map(({ name }, index) => remarkOn(node, name, index > 0, context)),
    )
    const fetching = followed.filter((_, index) => remarks[index] !== '').map(({ name }) => name)
    if (fetching.length > 0) await stderr.write(remarks.join(''))
    const status = await node.ask('status')
    // Leave out the databases that are still being fetched: each has got its note above.
    const own = status.databases.filter(({ name }) => !fetching.includes(name))
    for (const { name, problem } of [...own, ...serverProblems(status.listedServers)])
      if (problem)
        await stderr.write(`warning: ${name}: ${problem.reason}\n  next: ${problem.nextStep}\n`)
    const wasToJoin = options.join !== null || options.seeds.length > 0
    if (wasToJoin && status.counters['seedsDoorsAnswered'] === 0 && status.members.alive <= 1)
      await stderr.write(aloneWarning(status, options.join === null ? '--seed' : '--join'))
    if (isJson) return await stdout.write(jsonText(status))
    const { name, http, pid } = status
    const isUp = (name: string): boolean =>
      status.listedServers.some(({ database, ready }) => database === name && ready)
    const served = own
      .filter(({ ready, problem }) => ready || !problem)
      .map((database) => database.name)
      .concat(listedDatabases(status.listedServers.filter(({ database }) => isUp(database))))
    const what = served.length === 0 ? 'runs' : `serves ${listed(served, databasesShown)}`
    await stdout.write(
      `${name} ${what} in the background (process ${pid}, log ${dataDir}/${nodeLogName}).\n${http === null ? '' : `Dashboard: ${http}\n`}`,
    )
  })
}

function aloneWarning({ joinProblem }: NodeStatusView, flag: string): string {
  const reason = joinProblem === undefined ? '' : ` ${joinProblem.reason}`
  const nextStep =
    joinProblem?.nextStep ??
    `Check the address of ${flag}, and that a node runs there. rdb logs has the reason.`
  return `warning: The node has joined no other, so it runs alone and keeps trying.${reason}\n  next: ${nextStep}\n`
}

/** Waits a moment for a followed database. Returns why it is not served; nothing if it is. */
async function remarkOn(
  node: LocalNode,
  name: string,
  isQuiet: boolean,
  context: CliContext,
): Promise<string> {
  const { style } = context.stderr
  try {
    if (await showFetching(node, name, context, { withinMs: FETCH_WAIT_MS, isQuiet })) return ''
    return `${style('yellow', 'note:')} The node goes on fetching ${name}, and forwards its queries meanwhile. To watch that: rdb db:follow ${name}\n`
  } catch (error) {
    if (!(error instanceof MeshError) || node.signal.aborted) throw error
    return `${style('yellow', 'warning:')} ${name} is not followed: ${error.message}\n  next: ${error.nextStep}\n`
  }
}
