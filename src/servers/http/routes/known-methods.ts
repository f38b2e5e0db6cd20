import type { FastifyInstance } from 'fastify'

/** Records the methods of every path, for the Allow header of status 405. */
export class KnownMethods {
  /** Methods by the pattern of their path. */
  readonly #paths = new Map<string, { readonly form: RegExp; readonly methods: Set<string> }>()

  /** Records the routes of `app`. Must be called before they are added. */
  follow(app: Pick<FastifyInstance, 'addHook'>): void {
    app.addHook('onRoute', ({ url, method }) => {
      const known = this.#paths.get(url) ?? { form: formOf(url), methods: new Set<string>() }
      this.#paths.set(url, known)
      for (const one of [method].flat()) known.methods.add(one)
    })
  }

  /** Returns the methods that a URL accepts; none for an unknown path. */
  of(url: string): string[] {
    const [path = ''] = url.split('?', 1)
    const found = [...this.#paths.values()].filter(({ form }) => form.test(path))
    return [...new Set(found.flatMap(({ methods }) => [...methods]))].sort()
  }
}

/** Compiles a route: a parameter such as `:database` is one segment, `*` is the rest. */
function formOf(url: string): RegExp {
  const pattern = url
    .split('/')
    .map((part) =>
      part === '*' ? '.*' : part.startsWith(':') ? '[^/]+' : part.replaceAll('.', '\\.'),
    )
    .join('/')
  return new RegExp(`^${pattern}$`)
}
