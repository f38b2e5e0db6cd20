import { CHECKOUT } from '../../lab/lab-node.ts'

export interface Figure {
  /** Ends with the unit. */
  readonly name: string
  readonly value: number
  readonly target: number
  /** Default: lower. */
  readonly better?: 'higher' | 'lower'
  readonly peer?: { readonly name: string; readonly value: number } | undefined
}

export type Part = (options: {
  /** The built checkout whose nodes run. */
  readonly checkout: string
  readonly hasPeers: boolean
}) => Promise<readonly Figure[]>

/** Marks a part that runs this checkout's sources, and so has no figures for another build. */
export function onlyHere(part: Part): Part {
  return async (options) => (options.checkout === CHECKOUT ? await part(options) : [])
}
