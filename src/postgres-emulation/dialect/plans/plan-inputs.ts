/** Records all that a plan has read of its session and of the catalogue. */
import type { Catalog, CatalogSession } from '../../catalog/types.ts'

export type PlanningCatalog = Pick<
  Catalog,
  'isDuckDb' | 'objects' | 'currentSchemas' | 'ownSchema' | 'publicSchema'
>

export interface Inputs {
  readonly settings: Map<string, string | undefined>
  publicSchema?: string
  /** It has read what is too dear to compare, such as a list of objects. */
  hasOthers: boolean
}

export class PlanInputs {
  /** A planner must use these two in place of the originals. */
  readonly session: CatalogSession
  readonly catalog: PlanningCatalog
  #inputs: Inputs = { settings: new Map(), hasOthers: false }

  constructor(session: CatalogSession, catalog: PlanningCatalog) {
    const other = <T>(answer: T): T => {
      this.#inputs.hasOthers = true
      return answer
    }
    this.session = {
      ...session,
      setting: (name) => {
        const value = session.setting?.(name)
        this.#inputs.settings.set(name, value)
        return value
      },
    }
    this.catalog = {
      get isDuckDb() {
        return catalog.isDuckDb
      },
      objects: (query) => other(catalog.objects(query)),
      currentSchemas: () => other(catalog.currentSchemas()),
      ownSchema: () => other(catalog.ownSchema()),
      publicSchema: async () => (this.#inputs.publicSchema = await catalog.publicSchema()),
    }
  }

  /** Returns the result of the work, and its inputs. A session plans one statement at a time. */
  async record<T>(work: () => Promise<T>): Promise<readonly [T, Inputs]> {
    const inputs = (this.#inputs = { settings: new Map(), hasOthers: false })
    try {
      return [await work(), inputs]
    } finally {
      this.#inputs = { settings: new Map(), hasOthers: false }
    }
  }
}
