/**
 * Marks of events on a chart: a dashed line with a sign, so that colour is not the only difference.
 */
import type uPlot from 'uplot'
import type { HistoryEventView } from '../../../history/views.ts'

const looks: Readonly<
  Record<HistoryEventView['kind'], { readonly sign: string; readonly colour: string }>
> = {
  failed: { sign: '✕', colour: '--bad-text' },
  alert: { sign: '!', colour: '--bad-text' },
  drill: { sign: 'D', colour: '--warning-text' },
  joined: { sign: '▲', colour: '--good-text' },
  left: { sign: '–', colour: '--quiet' },
}
/** Distance below which two marks of a kind are one. */
const nearPixels = 9

export function drawMarks(
  plot: uPlot,
  events: readonly HistoryEventView[],
  colourOf: (name: string) => string,
): void {
  const { ctx, bbox } = plot
  const ratio = devicePixelRatio
  const last = new Map<string, number>()
  ctx.save()
  ctx.setLineDash([3 * ratio, 3 * ratio])
  ctx.lineWidth = ratio
  ctx.textAlign = 'center'
  ctx.textBaseline = 'top'
  ctx.font = `700 ${10 * ratio}px system-ui, sans-serif`
  for (const { atWallMs, kind } of events) {
    const x = plot.valToPos(atWallMs / 1000, 'x', true)
    if (x < bbox.left || x > bbox.left + bbox.width) continue
    if (x - (last.get(kind) ?? Number.NEGATIVE_INFINITY) < nearPixels * ratio) continue
    last.set(kind, x)
    const { sign, colour } = looks[kind]
    ctx.strokeStyle = ctx.fillStyle = colourOf(colour)
    ctx.fillText(sign, x, 0)
    ctx.beginPath()
    ctx.moveTo(x, bbox.top + 4 * ratio)
    ctx.lineTo(x, bbox.top + bbox.height)
    ctx.stroke()
  }
  ctx.restore()
}
