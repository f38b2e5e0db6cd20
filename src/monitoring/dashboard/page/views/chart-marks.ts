/**
 * Marks of events on a chart: a dashed line with a sign, so that colour is not the only difference.
 */
import type uPlot from 'uplot'
import type { HistoryEventView } from '../../../history/views.ts'
import { element } from './elements.ts'

const looks: Readonly<
  Record<HistoryEventView['kind'], Readonly<Record<'sign' | 'colour' | 'meaning', string>>>
> = {
  failed: { sign: '✕', colour: '--bad-text', meaning: 'node failed' },
  alert: { sign: '!', colour: '--bad-text', meaning: 'alert fired' },
  drill: { sign: 'D', colour: '--warning-text', meaning: 'drill started or ended' },
  joined: { sign: '▲', colour: '--good-text', meaning: 'node joined or returned' },
  left: { sign: '–', colour: '--quiet', meaning: 'node left' },
}
/** Distance below which two marks of a kind are one. */
const nearPixels = 9

/** Explains the kinds of marks that the events have. Hides the list if there are none. */
export function drawMarkLegend(list: HTMLElement, events: readonly HistoryEventView[]): void {
  const shown = Object.entries(looks).filter(([kind]) => events.some((one) => one.kind === kind))
  list.hidden = shown.length === 0
  list.replaceChildren(
    ...shown.map(([, { sign, colour, meaning }]) => {
      const mark = element('b', {}, sign)
      mark.style.color = `var(${colour})`
      return element('li', {}, mark, meaning)
    }),
  )
}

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
