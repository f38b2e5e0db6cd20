import type { AnswerFeature } from './answers/features.ts'

/**
 * Features with which a node answers otherwise than PostgreSQL, as the table of session state in
 * docs/guides/postgresql-reference.md says. `npm run lab -- differential --without none` generates
 * them, too.
 */
export const KNOWN_GAPS: Partial<Record<AnswerFeature, string>> = {
  'reset-within-request': "RESET shows the node's application_name to the rest of its request.",
}
