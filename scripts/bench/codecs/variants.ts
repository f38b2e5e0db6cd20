/** Builds of this checkout in which a library takes the place of the project's own codec. */
import { execFile } from 'node:child_process'
import { cp, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'

export const run = promisify(execFile)

/** The functions to replace, by their module in `dist/query-protocol`. */
const PROTOBUF = {
  'wire/messages.js': ['decodeFrame', 'encodeRequest', 'encodeResponse', 'encodeBatch'],
}
const ARROW = {
  'results/arrow-schema.js': ['decodeArrowSchema'],
  'results/arrow-batch.js': ['decodeArrowBatch'],
}
/** Each library has a module of its name in this folder. */
export const VARIANTS = {
  own: {},
  protons: PROTOBUF,
  protobufjs: PROTOBUF,
  flechette: ARROW,
  'apache-arrow': ARROW,
}
export type Variant = keyof typeof VARIANTS

const root = join(import.meta.dirname, '../../..')
const COPIED = ['bin', 'dist', 'scripts/build', 'scripts/bench/codecs', 'package.json', 'LICENSE']

/** Returns the folder, which then holds a bundled checkout. */
export async function buildVariant(variant: Variant, folder: string): Promise<string> {
  for (const path of COPIED) await cp(join(root, path), join(folder, path), { recursive: true })
  for (const path of ['node_modules', 'src']) await symlink(join(root, path), join(folder, path))
  for (const [module, names] of Object.entries<readonly string[]>(VARIANTS[variant])) {
    const path = join(folder, 'dist/query-protocol', module)
    let code = await readFile(path, 'utf8')
    for (const name of names)
      code = code.replace(`export function ${name}(`, `function ${name}Unused(`)
    const library = `../../../scripts/bench/codecs/${variant}.mjs`
    await writeFile(path, `${code}\nexport { ${names.join()} } from '${library}'\n`)
  }
  const proto = await readFile(join(root, 'src/query-protocol/wire/query.proto'), 'utf8')
  const reader = join(folder, 'scripts/bench/codecs/protobufjs.mjs')
  const filled = (): string => `PROTO_TEXT = ${JSON.stringify(proto)}`
  await writeFile(reader, (await readFile(reader, 'utf8')).replace("PROTO_TEXT = ''", filled))
  await run(process.execPath, ['scripts/build/bundle.mjs'], { cwd: folder })
  return folder
}
