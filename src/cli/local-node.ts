/** The running node that a command talks to, found by its data folder. */
import { isDataFolderLocked } from '../base/files/data-folder.ts'
import { MeshError } from '../base/errors.ts'
import { onlyDatabase } from '../queries/only-database.ts'
import type { ArgumentsOf, CallName, ResultOf, StreamName } from '../base/control/methods.ts'
import type { ControlMethods } from '../node/control/methods.ts'
import { type CliContext, Exit, signalExitCodes } from './context.ts'

export class LocalNode {
  readonly dataDir: string
  /** Aborts when the user presses Ctrl-C. */
  readonly signal: AbortSignal
  readonly #context: CliContext

  constructor(context: CliContext, dataDir: string, signal: AbortSignal) {
    this.#context = context
    this.dataDir = dataDir
    this.signal = signal
  }

  /** Returns a handle for the node on another data folder. */
  at(dataDir: string): LocalNode {
    return new LocalNode(this.#context, dataDir, this.signal)
  }

  /** Calls a method that has one result. */
  async ask<Name extends CallName<ControlMethods>>(
    name: Name,
    ...fields: ArgumentsOf<ControlMethods[Name]>
  ): Promise<ResultOf<ControlMethods[Name]>> {
    const { controlClient } = await this.#context.modules.control()
    return await controlClient(this, this.signal).call(name, ...fields)
  }

  /** Calls a method that answers with a stream. */
  async *stream<Name extends StreamName<ControlMethods>>(
    name: Name,
    ...fields: ArgumentsOf<ControlMethods[Name]>
  ): AsyncGenerator<ResultOf<ControlMethods[Name]>, void, void> {
    const { controlClient } = await this.#context.modules.control()
    yield* controlClient(this, this.signal).stream(name, ...fields)
  }

  /**
   * Returns the given name, or that of the only database of the mesh.
   * @throws MeshError ERR_OPTION_INVALID for several databases, ERR_DATABASE_UNKNOWN for none
   */
  async databaseOf(given: string | undefined): Promise<string> {
    if (given !== undefined) return given
    const views = await this.ask('databases')
    return onlyDatabase(views.map(({ name }) => name))
  }

  /**
   * Yields the items of a stream until the node stops.
   * @throws MeshError ERR_NO_NODE when the node crashed or was killed
   */
  async *follow<Name extends StreamName<ControlMethods>>(
    name: Name,
    ...fields: ArgumentsOf<ControlMethods[Name]>
  ): AsyncGenerator<ResultOf<ControlMethods[Name]>, void, void> {
    const { hasRuntimeFile } = await this.#context.modules.control()
    try {
      yield* this.stream(name, ...fields)
    } catch (error) {
      // A process that dies closes its socket in the middle of a line.
      if (!(error instanceof MeshError && error.code === 'ERR_PEER_UNREACHABLE')) throw error
    }
    if (await hasRuntimeFile(this))
      throw new MeshError('ERR_NO_NODE', `the node on ${this.dataDir} ended unexpectedly`, {
        nextStep: 'Read the end of its log, then start it again with rdb start.',
      })
  }

  /**
   * Runs `online`, or `offline` if no process uses the data folder. Throws if a node holds the
   * folder but does not answer.
   */
  async onlineOrOffline<T>(online: () => Promise<T>, offline: () => Promise<T>): Promise<T> {
    try {
      return await online()
    } catch (error) {
      if (!(error instanceof MeshError && error.code === 'ERR_NO_NODE')) throw error
      if (await isDataFolderLocked(this.dataDir))
        throw error.details['pid'] === undefined
          ? new MeshError('ERR_NO_NODE', `a node on ${this.dataDir} is starting or stopping`, {
              nextStep: 'Run the command again in a moment.',
              cause: error,
            })
          : error
    }
    return await offline()
  }
}

/**
 * Runs `work` with a signal that aborts at the first Ctrl-C. The second one ends the process
 * immediately.
 */
export async function interruptible<T>(
  context: CliContext,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController()
  const release = context.onSignal((signal) => {
    if (controller.signal.aborted) context.exitNow(signal)
    else controller.abort(new Exit(signalExitCodes[signal]))
  })
  try {
    return await work(controller.signal)
  } catch (error) {
    // The work may fail in many ways once it is aborted. The user only expects the exit code.
    if (controller.signal.aborted && !(error instanceof Exit)) throw controller.signal.reason
    throw error
  } finally {
    release()
  }
}
