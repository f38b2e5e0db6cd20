/** Serves health checks, API, metrics and dashboard on one port until the node closes. */
import { listenAndFollow } from '../listening/follow-address.ts'
import { createHttpApp } from './http-app.ts'
import type { HttpDeps } from './http-context.ts'
import { type Protection, requiresToken } from './protection/protection.ts'
import { ProtectionReload, RELOADED_PROTECTION } from './protection/protection-reload.ts'

const DEFAULT_ADDRESS = { host: '127.0.0.1', port: 7480 }

/**
 * Starts the server. Returns a getter for the current protection, which a reload can change.
 * @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE
 */
export async function startHttp(deps: HttpDeps, protection: Protection): Promise<() => Protection> {
  const { inspection } = deps
  const { log, options } = inspection
  const { app, drain, close, protect } = await createHttpApp(deps, protection)
  inspection.onDrain(drain)
  inspection.onClose('HTTP', close)
  const reload = new ProtectionReload(protection, inspection, protect)
  inspection.onReload(RELOADED_PROTECTION, ({ http }) =>
    reload.prepare({ ...http, listen: options.http.listen }),
  )
  const { listen } = options.http
  await listenAndFollow({
    serverName: 'HTTP',
    flag: '--http-listen',
    listen: listen === 'off' ? 'auto' : listen,
    defaultAddress: {
      ...DEFAULT_ADDRESS,
      port: inspection.formerPorts.http ?? DEFAULT_ADDRESS.port,
    },
    log,
    open: (address) => app.listen(address),
    server: app.server,
    node: inspection,
    announce: async ({ host, port }) => {
      const urlHost = host.includes(':') ? `[${host}]` : host
      const url = `${protection.tls === null ? 'http' : 'https'}://${urlHost}:${port}`
      await inspection.announceHttp(url, () => !requiresToken(reload.inUse))
      const hasToken = requiresToken(protection)
      log.info(
        { url, token: hasToken },
        `Serving HTTP on ${url}${hasToken ? '' : '; other Unix users need a token (rdb tokens:add)'}`,
      )
    },
  })
  return () => reload.inUse
}
