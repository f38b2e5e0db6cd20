export interface Figure {
  /** Ends with the unit. */
  readonly name: string
  readonly value: number
  readonly target: number
  /** Default: lower. */
  readonly better?: 'higher' | 'lower'
  /** The figure of docs/PERFORMANCE.md, where that misses the target or only just meets it. */
  readonly published?: number | undefined
  readonly peer?: { readonly name: string; readonly value: number } | undefined
}

export type Part = (options: { readonly hasPeers: boolean }) => Promise<readonly Figure[]>
