// Preloaded into one node, this holds back all that it sends, as a long cable would. A delay in the
// network itself would need root.
import dgram from 'node:dgram'
import net from 'node:net'

const DELAY_MS = 10

function delay(prototype, name, isRemote) {
  const send = prototype[name]
  prototype[name] = function (...args) {
    if (!isRemote(this)) return send.apply(this, args)
    setTimeout(() => {
      try {
        send.apply(this, args)
      } catch (error) {
        // The socket has closed meanwhile.
        if (error.code !== 'ERR_SOCKET_DGRAM_NOT_RUNNING') throw error
      }
    }, DELAY_MS)
  }
}

delay(dgram.Socket.prototype, 'send', () => true)
for (const name of ['_write', '_writev'])
  delay(net.Socket.prototype, name, (socket) => socket.remotePort !== undefined)
