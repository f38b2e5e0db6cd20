/** One round of requests to many members. A command waits 10 s for its answer, a round less. */
export const ROUND_MS_MAX = 8_000
export const REQUEST_TIMEOUT_MS = 3_000
const parallelRequestsMax = 32

/** `ask` must not reject. Its signal aborts when the round is over. */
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
