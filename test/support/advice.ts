/** Takes the commands out of the advice of an alert or of `rdb doctor`. */

export interface AdvisedCommand {
  /** The node at which to run it; null for the one that gave the advice. */
  readonly node: string | null
  readonly args: readonly string[]
}

export function commandsIn(advice: string): AdvisedCommand[] {
  return Array.from(
    advice.matchAll(/(?:On (\S+): )?\brdb (.+?)(?=\.?$|[.;,] )/g),
    ([, node = null, line = '']) => ({ node, args: line.split(' ') }),
  )
}
