/** Asks many members at once, for commands that concern the whole mesh. */
import { errorMessage } from '../../base/errors.ts'
import type { AllowedMember } from './access/peer-access.ts'

/** Longest fan-out of requests to members. It must end before the CLI's timeout of 10 s. */
export const ROUND_MS_MAX = 8_000
export const REQUEST_TIMEOUT_MS = 3_000
const parallelRequestsMax = 32

/**
 * Asks all members, several at a time. `ask` must not reject. Its signal aborts when the round is
 * over.
 */
export async function askMembers<Member, Answer>(
  members: readonly Member[],
  ask: (member: Member, signal: AbortSignal) => Promise<Answer>,
): Promise<Answer[]> {
  const waiting = [...members]
  const answers: Answer[] = []
  const signal = AbortSignal.timeout(ROUND_MS_MAX)
  const work = async (): Promise<void> => {
    for (let member = waiting.shift(); member !== undefined; member = waiting.shift())
      answers.push(await ask(member, signal))
  }
  await Promise.all(Array.from({ length: parallelRequestsMax }, work))
  return answers
}

export interface MemberAnswer<Answer> {
  readonly member: AllowedMember
  readonly answer: Answer | null
  /** Why there is no answer; null when there is one. */
  readonly problem: string | null
}

/** Asks the members that are up. Returns an answer or a problem for every member, by name. */
export async function collectAnswers<Answer>(
  members: readonly AllowedMember[],
  ask: (peerId: string, signal: AbortSignal) => Promise<Answer>,
  problemOf: (error: unknown) => string = errorMessage,
): Promise<Array<MemberAnswer<Answer>>> {
  const answers = await askMembers(members, async (member, signal) => {
    if (!member.isUp) return { member, answer: null, problem: 'down' }
    try {
      return { member, answer: await ask(member.peerId, signal), problem: null }
    } catch (error) {
      return { member, answer: null, problem: problemOf(error) }
    }
  })
  return answers.sort((one, other) => (one.member.name < other.member.name ? -1 : 1))
}
