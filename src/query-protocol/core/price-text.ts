/** Money, and the prices in the explanation of a route, for people. */
import type { CandidatePrice, RoutePrice } from './route-explanation.ts'

/** Cents, or three significant digits where that says more: one query costs millionths. */
export function moneyText(amount: number | null, unknown: string): string {
  const digits = { maximumFractionDigits: 2, maximumSignificantDigits: 3 }
  return amount?.toLocaleString('en', { ...digits, roundingPriority: 'morePrecision' }) ?? unknown
}

const text = (amount: number | null): string => moneyText(amount, 'no price')

export function routePriceText({ expectedCost, expectedSaving }: RoutePrice): string {
  return `expected cost ${text(expectedCost)}, saving ${text(expectedSaving)}`
}

export function candidatePriceText({ perGb, perSecond, expectedCost }: CandidatePrice): string {
  return `expected cost ${text(expectedCost)} at ${text(perSecond)} a second and ${text(perGb)} a GB`
}
