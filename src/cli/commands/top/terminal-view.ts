/** The live view of `rdb top`, on the alternate screen of the terminal. */
import { writeSync } from 'node:fs'
import { emitKeypressEvents } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../../../base/errors.ts'
import { type CliContext, Exit, signalExitCodes } from '../../context.ts'
import { ordered, type SortKey, sortKeys, type SortOrder } from './order.ts'
import { nodeRoom, screenLines, type ScreenSize } from './screen.ts'
import { type TopSample, type TopSnapshot, toSnapshot } from './snapshot.ts'
import { terminalText } from '../../output/terminal-text.ts'

/** Alternate screen, hidden cursor, no line wrap. */
const enterScreen = '\u001b[?1049h\u001b[?25l\u001b[?7l'
const leaveScreen = '\u001b[?7h\u001b[?25h\u001b[?1049l'
const eventsMax = 200
const reconnectMs = 1_000
const hangUpExitCode = 129

export interface TopSources {
  readonly look: (signal: AbortSignal) => Promise<TopSample>
  /** Yields new events as lines, until the node stops. */
  readonly events: (signal: AbortSignal) => AsyncIterable<string>
}

interface Key {
  readonly name?: string
  readonly ctrl?: boolean
  readonly sequence?: string
}

/** @throws MeshError if no node answers at the start */
export async function runTerminalView(
  context: CliContext,
  sources: TopSources,
  { intervalMs, sort }: { readonly intervalMs: number; readonly sort: SortKey },
): Promise<void> {
  const { stdin, stdout } = process
  const ending = new AbortController()
  const view = new TerminalView(context, sources, { sort, ending })
  const draw = (): void => view.draw()
  const onKey = (_text: string | undefined, key: Key): void => view.handleKey(key)
  const restore = (): void => {
    // Write synchronously, because this also runs when the process exits.
    writeSync(stdout.fd, leaveScreen)
    stdin.setRawMode(false)
  }
  const onHangUp = (): void => ending.abort(new Exit(hangUpExitCode))
  const release = context.onSignal((signal) =>
    ending.abort(new Exit(signal === 'SIGINT' ? 0 : signalExitCodes[signal])),
  )
  // Fetch before switching screens, so that an error stays visible.
  await view.look()
  process.on('exit', restore)
  process.on('SIGHUP', onHangUp)
  stdout.write(enterScreen)
  emitKeypressEvents(stdin)
  stdin.setRawMode(true)
  stdin.on('keypress', onKey).resume()
  stdout.on('resize', draw)
  try {
    await Promise.all([view.followEvents(), view.refresh(intervalMs)])
  } finally {
    stdout.off('resize', draw)
    stdin.off('keypress', onKey).pause()
    process.off('SIGHUP', onHangUp)
    process.off('exit', restore)
    restore()
    release()
  }
  const reason = ending.signal.reason as Exit
  if (reason.exitCode !== 0) throw reason
}

class TerminalView {
  readonly #context: CliContext
  readonly #sources: TopSources
  readonly #ending: AbortController
  readonly #events: string[] = []
  #sort: SortOrder
  #offset = 0
  #isPaused = false
  #problem: string | null = null
  #sample: TopSample | null = null
  #snapshot: TopSnapshot | null = null

  constructor(
    context: CliContext,
    sources: TopSources,
    { sort, ending }: { readonly sort: SortKey; readonly ending: AbortController },
  ) {
    this.#context = context
    this.#sources = sources
    this.#ending = ending
    this.#sort = { key: sort, isReversed: false }
  }

  async look(): Promise<void> {
    const sample = await this.#sources.look(this.#ending.signal)
    this.#snapshot = toSnapshot(sample, this.#sample)
    this.#sample = sample
  }

  draw(): void {
    const snapshot = this.#snapshot
    if (snapshot === null || this.#ending.signal.aborted) return
    const size = screenSize()
    const nodes = ordered(snapshot.nodes, this.#sort)
    this.#offset = Math.max(0, Math.min(this.#offset, nodes.length - nodeRoom(size)))
    const lines = screenLines(
      {
        snapshot,
        nodes,
        events: this.#events,
        sort: this.#sort,
        offset: this.#offset,
        isPaused: this.#isPaused,
        problem: this.#problem,
      },
      size,
      this.#context.stdout,
    )
    // A single write avoids flicker. Each line is cleared first: clearing after a full line would
    // erase its last character.
    process.stdout.write(
      `\u001b[H${lines.map((line) => `\u001b[2K${terminalText(line)}`).join('\r\n')}`,
    )
  }

  handleKey({ name, ctrl, sequence }: Key): void {
    const key = name ?? sequence
    if (key === 'q' || (ctrl === true && (key === 'c' || key === 'd')))
      return this.#ending.abort(new Exit(0))
    if (key === 'right' || key === 's') this.#moveSort(1)
    else if (key === 'left') this.#moveSort(-1)
    else if (key === 'r') this.#sort = { ...this.#sort, isReversed: !this.#sort.isReversed }
    else if (key === 'down' || key === 'j') this.#offset++
    else if (key === 'up' || key === 'k') this.#offset--
    else if (key === 'pagedown') this.#offset += nodeRoom(screenSize())
    else if (key === 'pageup') this.#offset -= nodeRoom(screenSize())
    else if (key === 'space') this.#isPaused = !this.#isPaused
    this.draw()
  }

  /** Redraws until the view ends. A node that restarts is found again. */
  async refresh(intervalMs: number): Promise<void> {
    const { signal } = this.#ending
    this.draw()
    while (!signal.aborted) {
      await delay(intervalMs, undefined, { signal }).catch(() => undefined)
      if (signal.aborted) break
      if (this.#isPaused) continue
      try {
        await this.look()
        this.#problem = null
      } catch (error) {
        if (!(error instanceof MeshError)) throw error
        this.#problem = `No answer, retrying: ${error.message} (${error.code})`
      }
      this.draw()
    }
  }

  /** Collects events until the view ends, and reconnects if the node restarts. */
  async followEvents(): Promise<void> {
    const { signal } = this.#ending
    while (!signal.aborted) {
      try {
        for await (const line of this.#sources.events(signal)) {
          this.#events.splice(0, this.#events.length - eventsMax + 1)
          this.#events.push(line)
        }
      } catch (error) {
        // The next refresh reports a node that does not answer.
        if (!signal.aborted && !(error instanceof MeshError)) throw error
      }
      await delay(reconnectMs, undefined, { signal }).catch(() => undefined)
    }
  }

  #moveSort(by: number): void {
    const index = (sortKeys.indexOf(this.#sort.key) + by + sortKeys.length) % sortKeys.length
    this.#sort = { key: sortKeys[index] ?? 'name', isReversed: false }
  }
}

function screenSize(): ScreenSize {
  return { columns: Math.max(1, process.stdout.columns), rows: Math.max(2, process.stdout.rows) }
}
