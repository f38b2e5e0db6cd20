// Loaded into each process of a node. It counts the calls of all functions on the main thread, and
// gives a connection to its socket the counts since the last one.
const { Session } = process.getBuiltinModule('node:inspector')
const { createServer } = process.getBuiltinModule('node:net')
const { isMainThread } = process.getBuiltinModule('node:worker_threads')

if (isMainThread) {
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false })
  createServer((socket) => {
    session.post('Profiler.takePreciseCoverage', (_, { result }) => {
      socket.end(JSON.stringify(result))
    })
  })
    .listen(`${process.env.CALLS_FOLDER}/${process.pid}.sock`)
    .unref()
}
