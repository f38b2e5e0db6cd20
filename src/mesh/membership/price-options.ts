/** The prices that this node states in its member record. */
import { MeshError } from '../../base/errors.ts'
import { isMapping } from '../../base/json-fields.ts'
import { isLabel } from '../../base/name-forms.ts'
import type { Form } from '../../base/options/forms.ts'
import { fieldsOf, type OptionSpecs, type ValuesByKey } from '../../base/options/specs.ts'
import { isPrice, PRICE_MAX, PRICED_DATACENTERS_MAX, type Prices } from './core/prices.ts'

const price: Form<number> = {
  placeholder: 'price',
  allowed: `a number from 0 to ${PRICE_MAX} without a currency, such as 0.02`,
  read: (value) => {
    // JavaScript and YAML write small numbers with an exponent.
    const isText = typeof value === 'string' && /^\d+(\.\d+)?(e-?\d+)?$/i.test(value.trim())
    const number = isText ? Number(value) : value
    return typeof number === 'number' && isPrice(number) ? number : null
  },
}

const priceTo: Form<Prices['perGbTo'][number]> = {
  placeholder: 'datacenter=price',
  allowed: 'a datacenter and a price, such as us-east=0.09',
  read: (value) => {
    const [, datacenter, amount] = (typeof value === 'string' && /^(.*)=([^=]*)$/.exec(value)) || []
    const perGb = price.read(amount, '.')
    return isLabel(datacenter) && perGb !== null ? { datacenter, perGb } : null
  },
}

export const PRICE_OPTION_SPECS = {
  'price.gb': {
    field: 'prices.perGb',
    form: price,
    default: null,
    help: 'Price of a GB that this node sends to another datacenter, in the one currency of the mesh. Set it if your cloud bills traffic between zones or regions.',
  },
  'price.gbTo': {
    field: 'prices.perGbTo',
    form: priceTo,
    default: null,
    listMax: PRICED_DATACENTERS_MAX,
    fromMapping: (value) =>
      isMapping(value)
        ? Object.entries(value as object).map(([to, amount]) => `${to}=${String(amount)}`)
        : value,
    help: 'Price of a GB to one datacenter, as datacenter=price; repeat it for each. Set it where a destination costs more or less than price.gb.',
  },
  'price.second': {
    field: 'prices.perSecond',
    form: price,
    default: null,
    help: 'Price of a second of query time at this node. Set it on every node if compute costs differ between them.',
  },
} as const satisfies OptionSpecs

export const PRICE_OPTION_KEYS: readonly string[] = Object.keys(PRICE_OPTION_SPECS)

/** Undefined if no price is set. @throws MeshError ERR_OPTION_INVALID */
export function pricesOf(values: ValuesByKey): Prices | undefined {
  const { prices } = fieldsOf(PRICE_OPTION_SPECS, values)
  const names = prices.perGbTo.map(({ datacenter }) => datacenter)
  const twice = names.find((name, index) => names.indexOf(name) < index)
  if (twice !== undefined)
    throw new MeshError('ERR_OPTION_INVALID', `price.gbTo names ${twice} twice`, {
      nextStep: 'Give each datacenter one price.',
    })
  return (prices.perGb ?? prices.perSecond ?? names[0]) === undefined ? undefined : prices
}
