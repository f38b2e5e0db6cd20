/** Which nodes of a large mesh share a process. */

export interface Layout {
  /** The nodes of each process. Each process has a host of its own. */
  readonly processes: ReadonlyArray<readonly number[]>
  /** All nodes in the order of their start: the processes take turns, so that all cores work. */
  readonly starts: ReadonlyArray<{ readonly host: number; readonly node: number }>
  /** The first of the processes that together hold the last third of the nodes. */
  readonly thirdFrom: number
}

/**
 * Only a whole process can be killed. So the last node has a process of its own, and no process
 * holds nodes of both the last third and the others.
 */
export function layOut(nodes: number, perProcess: number): Layout {
  const split = (first: number, end: number): number[][] => {
    const length = Math.ceil((end - first) / perProcess)
    const size = Math.ceil((end - first) / length)
    return Array.from({ length }, (_, index) => {
      const from = first + index * size
      return Array.from({ length: Math.min(size, end - from) }, (_, step) => from + step)
    })
  }
  const survivors = nodes - Math.floor(nodes / 3)
  const surviving = split(0, survivors)
  const shared = [...surviving, ...split(survivors, nodes - 1)]
  const turns = Array.from({ length: perProcess }, (_, turn) =>
    shared.flatMap((own, host) => own.slice(turn, turn + 1).map((node) => ({ host, node }))),
  )
  return {
    processes: [...shared, [nodes - 1]],
    starts: [...turns.flat(), { host: shared.length, node: nodes - 1 }],
    thirdFrom: surviving.length,
  }
}
