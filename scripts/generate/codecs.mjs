// Generates wire/generated/NAME.ts from each wire/NAME.proto in src. Run it after changing a
// .proto, and commit the result. `npm run generate -- codecs membership` generates one of them.
import { execFileSync } from 'node:child_process'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'

const protos = new Map(globSync('src/**/*.proto').map((path) => [basename(path, '.proto'), path]))
const known = [...protos.keys()].sort()
const asked = process.argv.slice(2)
const unknown = asked.filter((name) => !known.includes(name))
if (unknown.length > 0) {
  console.error(`unknown format: ${unknown.join(', ')}; there are ${known.join(', ')}`)
  process.exit(2)
}

/** The messages that the source and the tests encode or decode by themselves. */
const called = new Set(
  globSync('{src,test}/**/*.ts').flatMap(
    (path) => readFileSync(path, 'utf8').match(/\w+(?=\.(?:en|de)code\b)/g) ?? [],
  ),
)

for (const name of asked.length === 0 ? known : asked) {
  const folder = `${dirname(protos.get(name))}/generated`
  execFileSync('protons', [protos.get(name), '-o', folder], { stdio: 'inherit' })
  const path = `${folder}/${name}.ts`
  const header = `// Generated from ../${name}.proto by \`npm run generate -- codecs\`. Do not edit.\n`
  writeFileSync(path, header + adapt(readFileSync(path, 'utf8')))
}

/**
 * Removes what nothing calls: the streaming decoders, and `encode` and `decode` of messages that
 * only occur inside others. Makes the rest compile with this project's strictness and dependencies.
 */
function adapt(code) {
  return (
    code
      .replace(/function \* \(reader, length, prefix, .*?\n {6}\}\)\n/gs, 'function * () {})\n')
      .replace(/\n {2}export interface \w+FieldEvent \{.*?\n {2}\}\n/gs, '')
      .replace(/\n {2}export function stream \(.*?\n {2}\}\n/gs, '')
      .replace(
        /\n {2}export function (?:en|de)code .*\n.*, (\w+)\.codec\(\).*\n {2}\}\n/g,
        (wrapper, message) => (called.has(message) ? wrapper : ''),
      )
      .replace(', streamMessage }', ' }')
      // exactOptionalPropertyTypes: `{ limits: undefined }` is not `{}` to the compiler; to the
      // codec it is.
      .replace(/\{\s*limits: opts\.limits\?\.[\w$]+\s*\}/g, (match) => `${match} as object`)
      .replace("import { alloc as uint8ArrayAlloc } from 'uint8arrays/alloc'\n", '')
      .replace(/uint8ArrayAlloc\(0\)/g, 'new Uint8Array(0)')
  )
}
