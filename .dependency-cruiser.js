/** The folders of src, in order. Each imports only from those before it. */
const folders = [
  'base',
  'sql',
  'mesh',
  'coordination',
  'query-protocol',
  'client',
  'postgres-protocol',
  'engines',
  'databases',
  'queries',
  'monitoring',
  'postgres-relay',
  'postgres-emulation',
  'servers',
  'node',
  'cli',
]

/** Code without clock, chance or I/O. eslint.config.js forbids these in the same files. */
const pure = '^src/.*/core/|^src/sql/|^src/base/error'

/** A program of its own that runs in the browser, as a client of the HTTP API. */
const page = '^src/monitoring/dashboard/page/'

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
    {
      name: 'folder-has-a-rank',
      comment: 'Add the new folder to the order in .dependency-cruiser.js.',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^src/', pathNot: `^src/(${folders.join('|')})/` },
    },
    ...folders.map((folder, index) => ({
      name: `${folder}-imports-earlier-folders`,
      comment: `src/${folder} imports only from the folders before it. Pass in what it needs.`,
      severity: 'error',
      from: { path: `^src/${folder}/`, pathNot: page },
      to: { path: '^src/', pathNot: `^src/(${folders.slice(0, index + 1).join('|')})/` },
    })),
    {
      name: 'relay-and-emulation-are-apart',
      comment: 'Move what both need to src/postgres-protocol.',
      severity: 'error',
      from: { path: '^src/postgres-emulation/' },
      to: { path: '^src/postgres-relay/' },
    },
    {
      name: 'permits-have-two-sources',
      comment: 'Ask the gate for a permit, or add the case to exemptions.ts.',
      severity: 'error',
      from: { pathNot: '^src/databases/copies/(gate|exemptions)[.]ts$' },
      to: { path: '^src/databases/copies/permit[.]ts$' },
    },
    {
      name: 'core-is-pure',
      comment:
        'A core/ folder imports only pure code: no driver, no library but lru-cache, nothing of Node.js.',
      severity: 'error',
      from: { path: pure },
      to: { pathNot: `${pure}|node_modules/lru-cache/` },
    },
    {
      name: 'dependency-is-declared',
      comment: "Move the package to `dependencies`, where a user's audit sees it.",
      severity: 'error',
      from: { path: '^src/' },
      to: {
        dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'],
        dependencyTypesNot: ['type-only', 'type-import'],
      },
    },
    {
      name: 'page-imports-types',
      comment:
        'The browser loads only the files of the page. Import nothing but types from others.',
      severity: 'error',
      from: { path: page },
      to: { path: '^src/', pathNot: page, dependencyTypesNot: ['type-only'] },
    },
  ],
  options: {
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    doNotFollow: { path: 'node_modules|^dist/' },
    exclude: { path: '/wire/generated/' },
  },
}
