/** Finds a member by its shown name, its PeerId or the end of its PeerId. */
import { NAME_SUFFIX_CHARACTERS } from './core/members/names.ts'
import type { MemberState } from './core/types.ts'
import { MeshError } from '../../base/errors.ts'
import { nearestName } from '../../base/options/suggestion.ts'

const namesShownMax = 5

export interface NamedMember {
  readonly peerId: string
  /** The name as operators see it. */
  readonly name: string
  readonly state: MemberState
}

/** @throws MeshError ERR_MEMBER_UNKNOWN, with the nearest name or the members that match */
export function findMember<T extends NamedMember>(text: string, members: readonly T[]): T {
  const end = text.replace(/^…/, '')
  const matches = [
    members.filter(({ peerId }) => peerId === text),
    members.filter(({ name }) => name === text),
    // Shorter ends match too many members.
    end.length < NAME_SUFFIX_CHARACTERS ? [] : members.filter(({ peerId }) => peerId.endsWith(end)),
  ].find(({ length }) => length > 0)
  const [only, ...others] = matches ?? []
  if (only !== undefined && others.length === 0) return only
  const details = { member: text }
  if (matches !== undefined)
    throw new MeshError(
      'ERR_MEMBER_UNKNOWN',
      `${matches.length} members are called ${JSON.stringify(text)}: ${someOf(matches.map(({ peerId, name, state }) => `${peerId} (${name}, ${state})`))}`,
      { nextStep: 'Give the whole PeerId.', details: { ...details, nearest: null } },
    )
  const names = members.map(({ name }) => name)
  const nearest = nearestName(text, names)
  throw new MeshError(
    'ERR_MEMBER_UNKNOWN',
    `no member has the name or PeerId ${JSON.stringify(text)}; ${nearest === null ? `known are ${someOf(names)}` : `did you mean ${nearest}?`}`,
    { details: { ...details, nearest } },
  )
}

function someOf(items: readonly string[]): string {
  const more = items.length - namesShownMax
  return `${items.slice(0, namesShownMax).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
