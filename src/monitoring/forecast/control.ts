/** The control method of `rdb forecast`. */
import { method } from '../../base/control/methods.ts'
import type { ForecastPlane } from './open-forecast.ts'

export const forecastMethods = {
  forecast: method({}, ({ forecast }: { readonly forecast: ForecastPlane }) => forecast.view()),
}
