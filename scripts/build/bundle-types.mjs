// Joins the declarations of the public API into dist/bundle/index.d.ts, without the internal ones.
// Those name Node's own types and a dozen libraries, which a user's compiler would have to check.
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'
import { dts } from 'rolldown-plugin-dts'

await build({
  cwd: fileURLToPath(new URL('../..', import.meta.url)),
  input: './dist/index.d.ts',
  external: /^[@a-z]/,
  treeshake: { moduleSideEffects: false },
  plugins: [dts({ dtsOnly: true, tsconfig: false })],
  output: { dir: 'dist/bundle', format: 'esm' },
})
