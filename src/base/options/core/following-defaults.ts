/** Moves defaults out of the way of given values, so that only two given ones can conflict. */

/** `upper` must be at least `lower`, or above it if `isStrict`. */
export type Order<Name> = readonly [lower: Name, upper: Name, isStrict?: 'strict']

/**
 * Returns the values with those defaults changed that would break an order. A strict order keeps a
 * factor of two. List the orders of a chain from its top down.
 */
export function followGiven<Name extends string>(
  values: Readonly<Record<Name, number>>,
  isGiven: (name: Name) => boolean,
  orders: ReadonlyArray<Order<NoInfer<Name>>>,
): Readonly<Record<Name, number>> {
  const moved: Record<Name, number> = { ...values }
  const fixed = new Set(orders.flatMap(([lower, upper]) => [lower, upper]).filter(isGiven))
  const breaks = ([lower, upper, isStrict]: Order<Name>): boolean =>
    isStrict === undefined ? moved[lower] > moved[upper] : moved[lower] >= moved[upper]
  const bounded = new Set(fixed)
  for (const order of orders) {
    const [lower, upper, isStrict] = order
    if (!bounded.has(upper) || fixed.has(lower)) continue
    bounded.add(lower)
    if (breaks(order)) moved[lower] = moved[upper] / (isStrict === undefined ? 1 : 2)
  }
  for (const order of orders.toReversed()) {
    const [lower, upper, isStrict] = order
    if (breaks(order) && !fixed.has(upper))
      moved[upper] = moved[lower] * (isStrict === undefined ? 1 : 2)
  }
  return Object.freeze(moved)
}
