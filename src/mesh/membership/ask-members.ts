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
