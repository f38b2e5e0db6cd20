/** Chooses which members have their name on the map, and on which side of their mark. */

export interface Label {
  readonly key: string
  readonly text: string
  /** Centre and radius of the mark, in px. */
  readonly x: number
  readonly y: number
  readonly radius: number
}

export interface LabelPosition {
  readonly key: string
  readonly text: string
  readonly x: number
  readonly y: number
  readonly anchor: 'start' | 'middle' | 'end'
}

interface Box {
  readonly left: number
  readonly top: number
  readonly right: number
  readonly bottom: number
}

const lineHeight = 13
/** Average of system fonts at 11 px. */
const characterWidth = 6.3
const gap = 4

/**
 * Places the labels in the order given, so pass the important ones first. A label whose four sides
 * all touch a mark or another label is left out.
 * @param half half the width and height of the map, whose centre is 0,0
 */
export function placeLabels(
  labels: readonly Label[],
  half: { readonly width: number; readonly height: number },
  obstacles: readonly Box[] = [],
): LabelPosition[] {
  const taken: Array<Box & { readonly key?: string }> = [
    ...obstacles,
    ...labels.map(({ key, x, y, radius }) => ({
      key,
      left: x - radius,
      right: x + radius,
      top: y - radius,
      bottom: y + radius,
    })),
  ]
  return labels.flatMap(({ key, text, x, y, radius }) => {
    const width = text.length * characterWidth
    const away = radius + gap
    const sides = [
      { x, y: y + away + lineHeight - 3, anchor: 'middle', left: x - width / 2 },
      { x: x + away, y: y + 4, anchor: 'start', left: x + away },
      { x: x - away, y: y + 4, anchor: 'end', left: x - away - width },
      { x, y: y - away, anchor: 'middle', left: x - width / 2 },
    ] as const
    for (const { left, ...side } of sides) {
      const box = { left, right: left + width, top: side.y - lineHeight + 3, bottom: side.y + 3 }
      const isInside =
        box.left >= -half.width &&
        box.right <= half.width &&
        box.top >= -half.height &&
        box.bottom <= half.height
      if (!isInside || taken.some((other) => other.key !== key && overlap(other, box))) continue
      taken.push(box)
      return { key, text, ...side }
    }
    return []
  })
}

function overlap(one: Box, other: Box): boolean {
  return (
    one.left < other.right &&
    other.left < one.right &&
    one.top < other.bottom &&
    other.top < one.bottom
  )
}
