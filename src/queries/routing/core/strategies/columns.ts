/**
 * Columns hold one figure or index for each candidate, in arrays that are used again: allocating an
 * array for a thousand figures takes longer than filling it, and a choice among a thousand
 * candidates needs several of them within 100 µs.
 *
 * A column is valid until it is taken again. This is safe because `rank` and `score` run to their
 * end without calling foreign code, and hand out copies only. An array is at most twice as long as
 * the largest number of candidates so far.
 */

/** Creates a column of figures. Taking it returns the previous contents, not zeros. */
export function createFigureColumn(): (length: number) => Float64Array {
  let held = new Float64Array(0)
  return (length) => {
    if (held.length < length) held = new Float64Array(2 * length)
    return held.subarray(0, length)
  }
}

/** Creates a column of candidate indices. */
export function createIndexColumn(): (length: number) => Uint32Array {
  let held = new Uint32Array(0)
  return (length) => {
    if (held.length < length) held = new Uint32Array(2 * length)
    return held.subarray(0, length)
  }
}
