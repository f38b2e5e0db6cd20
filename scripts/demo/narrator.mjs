// Output, checks and waits of the demo.
import { setTimeout as delay } from 'node:timers/promises'
import { styleText } from 'node:util'

/** The pause grows with the wait, so that polling leaves the CPU of a busy machine to the nodes. */
const pollMs = { min: 50, max: 1_000 }

/** A wrong answer or a dead node. It ends the demo, whereas `until` retries other errors. */
export class StepFailed extends Error {}

export const title = (text) => console.log(`\n${styleText('bold', text)}`)
export const say = (text) => console.log(text.trimEnd().replace(/^/gm, '   '))
export const note = (text) => say(styleText('dim', text))
export const command = (text) => say(styleText('cyan', text))
export const confirm = (text) => say(styleText('green', `✓ ${text}`))

export const duration = (ms) => (ms < 1000 ? `${Math.ceil(ms)} ms` : `${(ms / 1000).toFixed(1)} s`)

export function check(condition, failure) {
  if (!condition) throw new StepFailed(failure)
}

let lastWait = 'the start'

/** Describes the latest wait and its last error, for a demo that runs out of time. */
export const describeWait = () => lastWait

/**
 * Returns the first truthy result of `attempt`. On a busy machine nodes suspect each other, lose
 * their quorum and time out, so an error only means "not yet". The demo's time limit ends the wait.
 */
export async function until(what, attempt) {
  lastWait = what
  const startedMs = performance.now()
  for (;;) {
    try {
      const value = await attempt()
      if (value) return value
    } catch (error) {
      if (error instanceof StepFailed) throw error
      lastWait = `${what} (last error: ${error.message})`
    }
    await delay(Math.min(pollMs.max, pollMs.min + (performance.now() - startedMs) / 20))
  }
}
