/**
 * Follows changes of the keys below a prefix. Each watch ends after a while, and the next one
 * continues from the last revision. A connection that dies silently therefore delays changes but
 * loses none. A small call before each watch finds a server that answers, and lets the status show
 * an etcd that is gone although nobody uses it: a crash ends the watch at once, but a host that
 * hangs or disappears does not.
 */
import { anySignal } from '../../base/any-signal.ts'
import { type Clock, pause } from '../../base/time/clock.ts'
import { background } from '../../base/background.ts'
import type { Log } from '../../base/log.ts'
import type { EtcdGateway } from './gateway.ts'
import { JsonObjects } from './json-objects.ts'
import { decodeText, encodeText, rangeOf } from './store.ts'

const WATCH_MS_MAX = 8_000
const PAUSE_MS_MIN = 100
const PAUSE_MS_MAX = 5_000
/** Longest part of a watch response: one event carries a key with its value. */
const messageCharactersMax = 16 << 20

interface WatchDeps {
  readonly gateway: EtcdGateway
  readonly prefix: string
  readonly clock: Clock
  readonly log: Log
  readonly onChange: (change: { readonly key: string; readonly isRemoved: boolean }) => void
  /** Called when changes or reads may have been missed. */
  readonly onGap: () => void
}

interface WireWatchMessage {
  readonly result?: {
    readonly header?: { readonly revision?: string }
    readonly canceled?: boolean
    readonly events?: ReadonlyArray<{
      readonly type?: string
      readonly kv?: { readonly key?: string }
    }>
  }
}

export class EtcdWatch {
  readonly #deps: WatchDeps
  readonly #stopped = new AbortController()
  /** Revision to continue from; null starts with the next change. */
  #nextRevision: number | null = null
  /** True until the first response of a watch after a failure. */
  #isInterrupted = true

  constructor(deps: WatchDeps) {
    this.#deps = deps
    background(this.#run())
  }

  stop(): void {
    this.#stopped.abort(new Error('the watch is stopped'))
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#deps
    let pauseMs = PAUSE_MS_MIN
    while (!this.#stopped.signal.aborted) {
      try {
        await this.#follow()
        pauseMs = PAUSE_MS_MIN
      } catch (error) {
        if (this.#stopped.signal.aborted) return
        this.#isInterrupted = true
        // etcd may have compacted the revision, or been restored to an earlier one. `onGap` makes
        // up for the changes in between.
        this.#nextRevision = null
        log.debug({ err: error }, 'the watch of etcd was interrupted')
        await pause(clock, pauseMs, this.#stopped.signal)
        pauseMs = Math.min(PAUSE_MS_MAX, 2 * pauseMs)
      }
    }
  }

  /** Watches until a new watch is due. */
  async #follow(): Promise<void> {
    const { gateway, prefix, clock } = this.#deps
    await gateway.check(encodeText(prefix), this.#stopped.signal)
    const over = new AbortController()
    const timer = clock.setTimer(WATCH_MS_MAX, () => over.abort())
    try {
      const from = this.#nextRevision === null ? {} : { start_revision: String(this.#nextRevision) }
      const response = await gateway.open(
        'watch',
        { create_request: { ...rangeOf(prefix), ...from } },
        anySignal([this.#stopped.signal, over.signal]),
      )
      const objects = new JsonObjects()
      for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
        for (const message of objects.push(chunk)) this.#handle(message as WireWatchMessage)
        if (objects.pendingCharacters > messageCharactersMax)
          throw new Error('an event is too long')
      }
      throw new Error('etcd ended the watch')
    } catch (error) {
      if (!over.signal.aborted) throw error
    } finally {
      timer.cancel()
    }
  }

  #handle({ result }: WireWatchMessage): void {
    const { onChange, onGap } = this.#deps
    if (result === undefined) throw new Error('etcd refuses the watch')
    if (result.canceled === true) throw new Error('etcd canceled the watch')
    this.#nextRevision = Number(result.header?.revision ?? 0) + 1
    if (this.#isInterrupted) {
      // Reads that failed in the meantime are due again.
      this.#isInterrupted = false
      onGap()
    }
    for (const { type, kv } of result.events ?? [])
      onChange({ key: decodeText(kv?.key ?? ''), isRemoved: type === 'DELETE' })
  }
}
