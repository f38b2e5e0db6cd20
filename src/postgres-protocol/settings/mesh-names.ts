/** Tells the names `reedbase.…` from others, and finds the texts that may hold one. */
import { fold } from '../../sql/names.ts'
import { MESH_PREFIX } from './mesh-settings.ts'

/**
 * Matches every text that shows, sets or resets such a name, and few others, so that
 * ordinary statements need no lexer. Each read is tested, and a further word can triple the cost.
 */
export const MESH_SPELLING = new RegExp(
  [
    // The prefix before its dot, or before a comment.
    String.raw`reedbase"?\s*(?:\.|--|/\*)`,
    // Escapes can spell any name, also that of a function.
    'u&"',
    // A first argument with an escape, a comment or a continued string. Each call is scanned once.
    String.raw`set_config(?:(?!set_config)[^,)\0])*?(?:\\|u&|--|/\*|'\s+')`,
  ].join('|'),
  'i',
)

/** The case of a setting's name does not count, even in quotes. */
export function isMeshName(name: string): boolean {
  return fold(name).startsWith(MESH_PREFIX)
}
