/** The prices in the explanation of a route, for people. */
import type { CandidatePrice, RoutePrice } from './route-explanation.ts'

/** Three significant digits without an exponent: one query costs millionths. */
function amountText(amount: number): string {
  const digits = amount > 0 ? 2 - Math.floor(Math.log10(amount)) : 0
  return amount.toFixed(Math.min(20, Math.max(0, digits))).replace(/\.0*$|(\.\d*?)0+$/, '$1')
}

export function routePriceText({ expectedCost, expectedSaving }: RoutePrice): string {
  return `expected cost ${amountText(expectedCost)}, saving ${amountText(expectedSaving)}`
}

export function candidatePriceText({ perGb, perSecond, expectedCost }: CandidatePrice): string {
  const text = (price: number | null): string => (price === null ? 'no price' : amountText(price))
  return `expected cost ${amountText(expectedCost)} at ${text(perSecond)} a second and ${text(perGb)} a GB`
}
