import type { AnswerFeature } from './answers/features.ts'
import type { FaultFeature } from './faults/scripts.ts'

/**
 * Features of the generators with which the nodes still fail, each with its reason. The short form
 * leaves them out; `npm run differential` includes them unless it gets `--without gaps`.
 */
export const KNOWN_GAPS: Partial<Record<AnswerFeature | FaultFeature, string>> = {}
