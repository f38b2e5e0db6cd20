/**
 * Folders of src in import order: each may import from those after it, never from those before it.
 */
const layers = [
  'cli',
  'operations',
  'node',
  'client',
  'engine',
  'query',
  'adapters',
  'wire',
  'ports',
  'core',
]

export default {
  forbidden: [
    {
      name: 'no-circular',
      comment:
        'Two files that import each other cannot be read one after the other. Move the type.',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    ...layers.slice(1).map((layer, index) => ({
      name: `${layer}-imports-down`,
      comment: `src/${layer} must not import from the layers above it.`,
      severity: 'error',
      from: { path: `^src/${layer}/` },
      to: { path: `^src/(${layers.slice(0, index + 1).join('|')})/` },
    })),
  ],
  options: {
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '/wire/generated/' },
  },
}
