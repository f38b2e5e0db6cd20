/**
 * Asks the voters whether they reach a primary that its follower no longer hears. If most do, the
 * fault is the follower's, and the primary is about to replace it.
 */
import type { Findings } from './core/successor-machine.ts'
import { askOnce, PADDING } from './sync-link.ts'
import type { TakeoverMesh } from './types.ts'
import type { Answer, Question } from './wire.ts'
import type { WriterLease } from './writer-lease.ts'

type Reach = Extract<Question, { type: 'reach' }>

/** Resolves as soon as most voters have reached the writer, or all have answered. Never rejects. */
export async function inquire(question: Reach, mesh: TakeoverMesh): Promise<Findings> {
  const voters = mesh.voters()
  const asked = voters.filter((one) => one !== mesh.self.peerId && one !== question.writer)
  const { promise: reached, resolve } = Promise.withResolvers<Findings>()
  // A writer that answers is a voter that reaches it.
  let count = Number(voters.includes(question.writer))
  const answers = asked.map(async (peerId) => {
    const answer = await askOnce(peerId, mesh, question)
    if (answer.type === 'sound' && ++count > voters.length / 2)
      resolve(answer.hasLease ? 'working' : 'without-lease')
  })
  return await Promise.race([reached, Promise.allSettled(answers).then(() => 'unreached' as const)])
}

/** Answers as the writer, or as a voter that asks the writer. @throws Error with the reason */
export async function answerInquiry(
  question: Reach,
  lease: WriterLease | null,
  mesh: TakeoverMesh,
): Promise<Answer> {
  if (question.writer !== mesh.self.peerId)
    return await askOnce(question.writer, mesh, question, PADDING)
  if (lease?.hold !== null) throw new Error(lease?.hold ?? 'it is not the primary')
  return { type: 'sound', hasLease: lease.hasLease }
}
