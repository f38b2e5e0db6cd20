/** Adds the mesh database to the plugins of a node. */
import { MeshError } from '../base/errors.ts'
import type { NodePlugins } from './plugins.ts'
import { MESH_DATABASE } from '../base/name-forms.ts'
import { MeshEngine } from '../monitoring/mesh-tables/mesh-engine.ts'

/**
 * The database is ready once its engine is bound to the running node.
 * @throws MeshError ERR_OPTION_INVALID if the application has a database of that name
 */
export function withMeshDatabase(plugins: NodePlugins): {
  readonly meshEngine: MeshEngine
  readonly plugins: NodePlugins
} {
  if (plugins.databases.some(({ name }) => name === MESH_DATABASE)) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the database name ${MESH_DATABASE} is reserved for the mesh database`,
      { nextStep: 'Choose another name.' },
    )
  }
  const meshEngine = new MeshEngine()
  return {
    meshEngine,
    plugins: {
      ...plugins,
      databases: [
        { name: MESH_DATABASE, open: () => Promise.resolve(meshEngine) },
        ...plugins.databases,
      ],
    },
  }
}
