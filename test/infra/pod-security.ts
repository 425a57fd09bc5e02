/** The parts of a pod's spec that the Pod Security Standards check. */
export interface SecuredPod {
  readonly hostNetwork?: boolean
  readonly hostPID?: boolean
  readonly hostIPC?: boolean
  readonly securityContext?: SecurityContext
  readonly volumes?: readonly object[]
  readonly containers: readonly SecuredContainer[]
  readonly initContainers?: readonly SecuredContainer[]
  readonly ephemeralContainers?: readonly SecuredContainer[]
}

interface SecuredContainer {
  readonly ports?: readonly { readonly containerPort?: number; readonly hostPort?: number }[]
  readonly securityContext?: SecurityContext
  readonly livenessProbe?: Action
  readonly readinessProbe?: Action
  readonly startupProbe?: Action
  readonly lifecycle?: { readonly postStart?: Action; readonly preStop?: Action }
}

interface Action {
  readonly httpGet?: { readonly path?: string; readonly host?: string }
  readonly tcpSocket?: { readonly host?: string }
  readonly exec?: object
  readonly sleep?: object
}

interface SecurityContext {
  readonly allowPrivilegeEscalation?: boolean
  readonly appArmorProfile?: { readonly type: string }
  readonly capabilities?: { readonly add?: readonly string[]; readonly drop?: readonly string[] }
  readonly privileged?: boolean
  readonly procMount?: string
  readonly runAsNonRoot?: boolean
  readonly runAsUser?: number
  readonly seccompProfile?: { readonly type: string }
  readonly seLinuxOptions?: { readonly type?: string; readonly user?: string; readonly role?: string }
  readonly sysctls?: readonly { readonly name: string }[]
  readonly windowsOptions?: { readonly hostProcess?: boolean }
}

const VOLUMES = 'configMap csi downwardAPI emptyDir ephemeral persistentVolumeClaim projected secret'.split(' ')
const SELINUX_TYPES = ['', 'container_t', 'container_init_t', 'container_kvm_t', 'container_engine_t']
const SYSCTLS =
  /^(kernel\.shm_rmid_forced|net\.ipv4\.(ip_local_port_range|ip_unprivileged_port_start|tcp_syncookies|ping_group_range|ip_local_reserved_ports|tcp_keepalive_(time|intvl|probes)|tcp_fin_timeout|tcp_[rw]mem))$/
const PROFILES = ['RuntimeDefault', 'Localhost']

/**
 * The rules of the `restricted` policy, including those of `baseline`, that a pod breaks. The names come from
 * https://kubernetes.io/docs/concepts/security/pod-security-standards/. Any one of them makes the API server reject the pod.
 */
export function brokenControls(pod: SecuredPod): string[] {
  const { containers, initContainers = [], ephemeralContainers = [], volumes = [] } = pod
  const all = [...containers, ...initContainers, ...ephemeralContainers]
  const own = all.map(({ securityContext = {} }) => securityContext)
  const shared = pod.securityContext ?? {}
  const contexts = [shared, ...own]
  const actions = all.flatMap(({ livenessProbe, readinessProbe, startupProbe, lifecycle }) => [
    livenessProbe,
    readinessProbe,
    startupProbe,
    lifecycle?.postStart,
    lifecycle?.preStop,
  ])
  const controls: Record<string, boolean> = {
    HostProcess: contexts.every(({ windowsOptions }) => windowsOptions?.hostProcess !== true),
    'Host Namespaces': pod.hostNetwork !== true && pod.hostPID !== true && pod.hostIPC !== true,
    'Privileged Containers': own.every(({ privileged }) => privileged !== true),
    'Host Ports': all.every(({ ports = [] }) => ports.every(({ hostPort = 0 }) => hostPort === 0)),
    'Host Probes / Lifecycle Hooks': actions.every(
      (action) => (action?.httpGet?.host ?? '') === '' && (action?.tcpSocket?.host ?? '') === '',
    ),
    AppArmor: contexts.every(({ appArmorProfile }) => PROFILES.includes(appArmorProfile?.type ?? 'RuntimeDefault')),
    SELinux: contexts.every(
      ({ seLinuxOptions: { type = '', user = '', role = '' } = {} }) =>
        SELINUX_TYPES.includes(type) && user === '' && role === '',
    ),
    '/proc Mount Type': own.every(({ procMount = 'Default' }) => procMount === 'Default'),
    Sysctls: (shared.sysctls ?? []).every(({ name }) => SYSCTLS.test(name)),
    'Volume Types': volumes.every((volume) =>
      Object.keys(volume).every((key) => key === 'name' || VOLUMES.includes(key)),
    ),
    'Privilege Escalation': own.every(({ allowPrivilegeEscalation }) => allowPrivilegeEscalation === false),
    'Running as Non-root': own.every(({ runAsNonRoot = shared.runAsNonRoot }) => runAsNonRoot === true),
    'Running as Non-root user': contexts.every(({ runAsUser }) => runAsUser !== 0),
    Seccomp: own.every(({ seccompProfile = shared.seccompProfile }) => PROFILES.includes(seccompProfile?.type ?? '')),
    Capabilities: own.every(
      ({ capabilities: { add = [], drop = [] } = {} }) =>
        drop.includes('ALL') && add.every((name) => name === 'NET_BIND_SERVICE'),
    ),
  }
  return Object.keys(controls).filter((name) => controls[name] !== true)
}
