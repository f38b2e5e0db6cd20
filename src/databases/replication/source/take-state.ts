import type { Clock } from '../../../base/time/clock.ts'
import type { TakenState } from '../types.ts'
import type { Source } from './source.ts'

/** Returns a state with all that was committed before the call. @throws MeshError ERR_FOLLOW */
export async function takeState(
  source: Pick<Source, 'latest' | 'answerBlock'>,
  clock: Clock,
): Promise<TakenState> {
  const currentMs = Math.floor(clock.wallMs())
  const state = await source.latest()
  const { sequence } = state.stamp
  const read: TakenState['read'] = (place, hash) =>
    source.answerBlock({ ...place, hash, sequence, mayWait: false })
  return { state, currentMs, wallMs: Math.ceil(clock.wallMs()), read }
}
