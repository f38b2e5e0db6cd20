import { expect, it } from 'vitest'
import { fromEnvironment } from '../../../../src/node/config/sources.ts'

it.each(['REEDBASE', 'REEDBASE_MESH_HTTP'])('skips the variables of the Service %s', (service) => {
  const env = {
    REEDBASE_NAME: 'pod-0',
    [`${service}_SERVICE_HOST`]: 'fd00::1',
    [`${service}_SERVICE_PORT`]: '7400',
    [`${service}_SERVICE_PORT_MESH_UDP`]: '7400',
    [`${service}_PORT`]: 'udp://[fd00::1]:7400',
    [`${service}_PORT_7400_UDP`]: 'udp://[fd00::1]:7400',
    [`${service}_PORT_7400_UDP_PROTO`]: 'udp',
    [`${service}_PORT_7480_TCP_PORT`]: '7480',
    [`${service}_PORT_9_SCTP_ADDR`]: 'fd00::1',
  }
  expect([...fromEnvironment(env, '/').keys()]).toEqual(['name'])
})

it.each(['REEDBASE_PORT', 'REEDBASE_HTTP_PORT', 'REEDBASE_MESH_LISTEN'])('refuses %s', (name) => {
  expect(() => fromEnvironment({ [name]: '7400' }, '/')).toThrow(`${name} is not an option`)
})
