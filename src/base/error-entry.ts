/** The shape of an entry in the table of errors, and the common kinds. */

export interface ErrorEntry {
  /** The event that causes the error. */
  readonly when: string
  /** `unknown` if data or a node may have changed. */
  readonly stateChanged: 'no' | 'unknown'
  /** Whether the same request may be sent again. `safe`: a repetition has no second effect. */
  readonly retry: 'no' | 'safe' | 'unsafe'
  /** Exit code of `rdb`. */
  readonly exitCode: 1 | 2 | 3 | 4 | 70 | 130
  /** Advice for the user, unless the error has its own `nextStep`. */
  readonly nextStep: string
}

type Texts = (when: string, nextStep: string) => ErrorEntry

export function entry(
  stateChanged: ErrorEntry['stateChanged'],
  retry: ErrorEntry['retry'],
  exitCode: ErrorEntry['exitCode'],
): Texts {
  return (when, nextStep) => ({ when, stateChanged, retry, exitCode, nextStep })
}

/** Wrong usage or configuration: fails again until the user corrects it. */
export const misuse = entry('no', 'no', 2)
/** Nothing happened, and the same request may succeed later. */
export const transient = entry('no', 'safe', 3)
/** Something may have happened, but the same request can safely be repeated. */
export const unsettled = entry('unknown', 'safe', 3)
/** The statement itself is invalid. */
export const refused = entry('no', 'no', 1)
