/**
 * Pages of the dashboard as hashes of its URL, such as `#/node/paris-a`, so that links, the back
 * button and reload work.
 */

export type Route = (
  | { readonly page: 'overview' }
  | { readonly page: 'settings' }
  | { readonly page: 'cost' }
  /** `name` is the shown name of a node, or its PeerId. */
  | { readonly page: 'node' | 'database'; readonly name: string }
) & {
  /** Settings after the `?`, such as `range=24h`; empty without any. */
  readonly query: string
}

export const OVERVIEW: Route = { page: 'overview', query: '' }

/** Hashes of unknown pages show the overview. */
export function routeOf(hash: string): Route {
  if (hash === '#/cost') return { page: 'cost', query: '' }
  const settings = /^#\/settings(?:\?(.*))?$/.exec(hash)
  if (settings !== null) return { page: 'settings', query: settings[1] ?? '' }
  const [, page = '', name = '', query = ''] =
    /^#\/(?:(node|database)\/([^/?]+))?(?:\?(.*))?$/.exec(hash) ?? []
  return (page === 'node' || page === 'database') && name !== ''
    ? { page, name: decoded(name), query }
    : { page: 'overview', query }
}

export function hrefOf(route: Route): string {
  const path =
    'name' in route
      ? `${route.page}/${encodeURIComponent(route.name)}`
      : route.page === 'overview'
        ? ''
        : route.page
  return `#/${path}${route.query === '' ? '' : `?${route.query}`}`
}

/** Links typed by hand may have a lone `%`. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
