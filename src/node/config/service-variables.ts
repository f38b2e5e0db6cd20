/**
 * Recognizes the variables that Kubernetes gives each container for the Services of its namespace.
 * Those of a Service named `reedbase…` begin like this program's own, but are no options.
 */

const serviceName = /_SERVICE_(HOST|PORT(_\w+)?)$/
const portName = /_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$/
const portUrl = /^(tcp|udp|sctp):\/\//

export function isServiceVariable(name: string, text: string): boolean {
  // The value tells a Service's `…_PORT` from a mistaken option, such as REEDBASE_PORT=7400.
  const isFirstPort = name.endsWith('_PORT') && portUrl.test(text)
  return isFirstPort || serviceName.test(name) || portName.test(name)
}
