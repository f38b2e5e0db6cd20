/**
 * Stops the import of the library on a Node that is too old. The build makes this module the first
 * import of the package, and it imports nothing, because other modules fail while they load.
 */
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
if (major < 22 || (major === 22 && minor < 12))
  throw Object.assign(
    new Error(
      `reedbase-mesh needs Node 22.12 or newer; this is Node ${process.versions.node}. Install Node 24 from nodejs.org or your package manager.`,
    ),
    { code: 'ERR_NODE_VERSION' },
  )

export {}
