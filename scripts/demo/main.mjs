// npm run demo: three node processes join, move a read under overload, and take over the writes.
import { mkdtemp } from 'node:fs/promises'
import { availableParallelism, loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs, styleText } from 'node:util'
import { DATABASE, DemoMesh } from './demo-mesh.mjs'
import { command, describeWait, duration, say, StepFailed, title } from './narrator.mjs'
import { tellStory } from './story.mjs'

const usage = `npm run demo [-- --keep]

  --keep  leave the mesh running at the end, and say how to talk to it`
/** Ends a demo that hangs. Time counts less while processes queue for the CPUs. */
const timeoutMs = 300_000
const slowdownMax = 6

const flags = readFlags()
const mesh = new DemoMesh(await mkdtemp(join(tmpdir(), 'reedbase-demo-')), {
  isDetached: flags.keep,
})

try {
  await Promise.race([tellStory(mesh), interruption()])
  if (flags.keep) await leaveRunning()
  else await mesh.stop()
  console.log(`\n${styleText('green', `All answers checked in ${duration(performance.now())}.`)}`)
  process.exit(0)
} catch (error) {
  const isSignal = typeof error === 'string'
  if (isSignal)
    console.error(`\nThe demo was ended by ${error}, while it waited for ${describeWait()}.`)
  else {
    const text = error instanceof StepFailed ? error.message : error.stack
    console.error(`\n${styleText('red', `✗ ${text}`)}\n${await mesh.logTails()}`)
  }
  await mesh.stop()
  process.exit(isSignal ? 130 : 1)
}

function readFlags() {
  const options = { keep: { type: 'boolean', default: false }, help: { type: 'boolean' } }
  try {
    const { values } = parseArgs({ options })
    if (!values.help) return values
    console.log(usage)
    process.exit(0)
  } catch (error) {
    console.error(`${error.message}\n\n${usage}`)
    process.exit(2)
  }
}

/** Rejects with the name of a signal, or at the time limit. */
function interruption() {
  return new Promise((_resolve, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => reject(signal))
    let leftMs = timeoutMs
    setInterval(() => {
      leftMs -= 1000 / Math.min(slowdownMax, Math.max(1, loadavg()[0] / availableParallelism()))
      if (leftMs <= 0)
        reject(
          new StepFailed(
            `after ${duration(performance.now())}, still waiting for ${describeWait()}`,
          ),
        )
    }, 1000)
  })
}

async function leaveRunning() {
  const { running } = mesh
  const [{ dataDir, runtime }] = running
  for (const node of running) await mesh.ask(node, { method: 'drill-end' })
  title('The mesh keeps running')
  say(`Dashboard: ${runtime.http}`)
  command(`psql postgres://me@${runtime.postgres}/${DATABASE} -c "SELECT count(*) FROM flights"`)
  command(`npx rdb db:nodes --data-dir ${dataDir}`)
  say('To end it:')
  for (const node of running) command(`npx rdb stop --data-dir ${node.dataDir}`)
  command(`rm -r ${mesh.folder}`)
}
