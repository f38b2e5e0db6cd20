/** Starts the node of this process again, with its flags as commands have changed them. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { reenterWorkingDirectory } from '../../base/process/working-directory.ts'
import {
  readRestartNote,
  removeRestartNote,
  type RestartNote,
  writeRestartNote,
} from '../../base/local/restart-note.ts'
import { isRestartedBySystemd } from '../../base/process/service-manager.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import {
  loadNodeConfiguration,
  type NodeConfiguration,
  type NodeOptions,
} from '../../node/config/options.ts'
import { type FlagChange, withChange } from '../../node/config/start-flags.ts'
import type { NextStart } from '../../node/restarts/next-start.ts'
import type { Restarter } from '../../node/restarts/own-restart.ts'
import { checkStart } from '../../node/check-start.ts'
import {
  encodeRestartQuestion,
  RESTART_MESSAGE_BYTES_MAX,
  RESTART_PROTOCOL,
} from '../../node/restarts/wire/restarts.ts'
import { type CliContext, Exit } from '../context.ts'
import { checkNewAddresses } from './new-addresses.ts'
import { argsOf } from './start-file.ts'
import { atNormalPriority } from '../../base/process/priority.ts'
import { setWatchdog } from '../../base/process/watchdog.ts'

/** Exit code that makes a service manager start the node again (EX_TEMPFAIL). */
const restartExitCode = 75
const versionMsMax = 30_000
const reportMsMax = 5_000

export interface ProcessRestarter extends Restarter {
  /**
   * Reports to local clients and to the mesh why the node did not start again. Does nothing unless
   * the node is restarting.
   */
  reportFailure(error: unknown): Promise<void>
  /** Starts the node again if a restart is due. Call it once the node has stopped. */
  finish(): Promise<void>
}

export function processRestarter(
  configuration: NodeConfiguration,
  nextStart: Pick<NextStart, 'sources'>,
  context: Pick<CliContext, 'env' | 'replaceProcess'>,
): ProcessRestarter {
  const { options } = configuration
  const first = nextStart.sources
  let isDue = false
  let checked: FlagChange | undefined
  const sourcesWith = (change?: FlagChange): NextStart['sources'] =>
    change === undefined ? nextStart.sources : withChange(nextStart.sources, change)
  // Read the note early: the node removes it when it answers, and may still fail after that.
  const noted = readRestartNote(options.dataDir).catch(() => null)
  return {
    reportFailure: async (error) => {
      const note = await noted
      if (note !== null) await reportFailure(options, note, error)
    },
    upgradeCommand: () => configuration.reread().options.upgradeCommand,
    check: async (isUpgraded, change) => {
      const isService = await isRestartedBySystemd(context.env)
      if (isService && change !== undefined)
        throw new MeshError(
          'ERR_CANNOT_RESTART',
          'systemd starts this node with the flags of its unit',
          {
            nextStep: `Set the option in ${configuration.file} or in the unit, then run rdb restart without it.`,
          },
        )
      if (!isService && context.replaceProcess === null)
        throw new MeshError(
          'ERR_CANNOT_RESTART',
          'a process cannot replace itself on this system',
          { nextStep: 'Run rdb db:measure:restart on the host of the node.' },
        )
      const problem = reenterWorkingDirectory()
      if (problem !== null)
        throw new MeshError('ERR_CANNOT_RESTART', problem, {
          nextStep: 'Create that folder again, then repeat the restart.',
        })
      const sources = sourcesWith(change)
      const { dataDir } = options
      const next = loadNodeConfiguration({
        ...sources,
        flags: { ...sources.flags, dataDir },
      }).options
      const problems = await checkStart(next, { connects: false })
      const refusal = problems.find(({ isRefusal }) => isRefusal)
      if (refusal !== undefined)
        throw new MeshError('ERR_CANNOT_RESTART', `it would not start again: ${refusal.text}`, {
          ...(refusal.nextStep === null ? {} : { nextStep: refusal.nextStep }),
        })
      await checkNewAddresses(options, next)
      await checkProgram(isUpgraded)
      checked = change
    },
    handleStopped: () => {
      isDue = true
    },
    finish: async () => {
      // Remove the note, in case a user stopped the node while it was about to restart.
      if (!isDue) return await removeRestartNote(options.dataDir)
      if (await isRestartedBySystemd(context.env)) throw new Exit(restartExitCode)
      const next = sourcesWith(checked)
      const args =
        next === first
          ? process.argv.slice(2)
          : ['start', ...argsOf(next.flags, { withSecrets: true })]
      await context.replaceProcess?.(argumentsOf(args, options.dataDir), next.env)
    },
  }
}

/** Adds the data folder to the arguments, because a start without it might choose another one. */
export function argumentsOf(args: readonly string[], dataDir: string): string[] {
  const isNamed = args.some((arg) => arg === '--data-dir' || arg.startsWith('--data-dir='))
  return isNamed ? [...args] : [...args, `--data-dir=${dataDir}`]
}

async function reportFailure(
  { dataDir, cluster }: Pick<NodeOptions, 'dataDir' | 'cluster'>,
  note: RestartNote,
  error: unknown,
): Promise<void> {
  const code = error instanceof MeshError ? ` (${error.code})` : ''
  const problem = `${errorMessage(error)}${code}`
  await writeRestartNote(dataDir, { ...note, problem })
  const { notifyNodes } = await import('../../client/notify-nodes.ts')
  await notifyNodes(
    note.members,
    {
      protocol: RESTART_PROTOCOL,
      bytes: encodeRestartQuestion({ ask: 'failed', text: problem }),
      answerBytesMax: RESTART_MESSAGE_BYTES_MAX,
    },
    { dataDir, cluster, timeoutMs: reportMsMax },
  )
}

/**
 * Tries the installed program, which may have been replaced or removed since the node started.
 * @throws MeshError ERR_UPGRADE_FAILED, ERR_CANNOT_RESTART
 */
async function checkProgram(isUpgraded: boolean): Promise<void> {
  if (!existsSync(process.execPath))
    throw new MeshError('ERR_CANNOT_RESTART', `Node is no longer at ${process.execPath}`, {
      nextStep: 'Run rdb stop and then rdb restart on its host, to use the installed Node.',
    })
  const program = resolve(process.argv[1] ?? '')
  await new Promise<void>((done, reject) => {
    const child = atNormalPriority(() =>
      execFile(
        process.execPath,
        [...process.execArgv, program, 'version'],
        (error, _stdout, stderr) => {
          watchdog.cancel()
          if (error === null) done()
          else
            reject(
              new MeshError(
                isUpgraded ? 'ERR_UPGRADE_FAILED' : 'ERR_CANNOT_RESTART',
                `the ${isUpgraded ? 'upgraded' : 'installed'} program does not run: ${stderr.trim() === '' ? error.message : stderr.trim()}`,
                isUpgraded
                  ? {}
                  : { nextStep: 'Install or build it again, then repeat the restart.' },
              ),
            )
        },
      ),
    )
    const watchdog = setWatchdog({ pid: child.pid, limitMs: versionMsMax }, () => {
      reject(
        new MeshError(
          'ERR_UPGRADE_FAILED',
          `the upgraded program timed out after ${versionMsMax / 1000} s`,
        ),
      )
      child.kill('SIGKILL')
    })
  })
}
