/**
 * Holds the manifests to the "restricted" Pod Security Standard:
 * https://kubernetes.io/docs/concepts/security/pod-security-standards/
 * A security context may have only the fields that are named here, so a new one needs a review.
 */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'

interface Secured {
  readonly securityContext?: object
}

interface Pod extends Secured {
  readonly initContainers: readonly Secured[]
  readonly containers: readonly Secured[]
  readonly volumes: readonly object[]
}

const VOLUME_FIELDS =
  /^(?:name|configMap|csi|downwardAPI|emptyDir|ephemeral|persistentVolumeClaim|projected|secret)$/

it.each(['kubernetes.yaml', 'sidecar.yaml'])('the pod of %s is restricted', (name) => {
  const text = readFileSync(new URL(`../../docs/deploy/${name}`, import.meta.url), 'utf8')
  const pods = parseAllDocuments(text).flatMap(
    (document) => (document.toJS() as { spec: { template?: { spec: Pod } } }).spec.template ?? [],
  )
  expect(pods).toHaveLength(1)
  const { securityContext, initContainers, containers, volumes } = pods[0]!.spec
  expect({ ...securityContext, fsGroupChangePolicy: undefined }).toEqual({
    runAsNonRoot: true,
    seccompProfile: { type: 'RuntimeDefault' },
    // Existing volumes belong to this user.
    ...{ runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 },
  })
  for (const container of [...initContainers, ...containers])
    expect({ ...container.securityContext, readOnlyRootFilesystem: undefined }).toEqual({
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
    })
  for (const field of volumes.flatMap(Object.keys)) expect(field).toMatch(VOLUME_FIELDS)
  // The last name is the host of a probe or a hook.
  expect(text).not.toMatch(/\b(?:hostNetwork|hostPID|hostIPC|hostPort|hostPath|host):|apparmor/)
})
