"""The fields of Kubernetes' objects that our chart uses, typed; unknown ones are refused.

A field that is spelled wrong is ignored by the API server unless asked otherwise: here it is an
error. Source: Kubernetes API reference v1.29 (core/v1, apps/v1, policy/v1, batch/v1, rbac/v1).
The fields of Certificate are cert-manager's, and those of ServiceMonitor the Prometheus Operator's.
"""

# ruff: noqa: N815

from typing import Annotated, Any, Literal

import msgspec
import yaml
from msgspec import Meta

Port = Annotated[int, Meta(ge=1, le=65535)]
Name = Annotated[str, Meta(pattern=r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$", max_length=63)]
Positive = Annotated[int, Meta(ge=1)]
Quantity = Annotated[str, Meta(pattern=r"^[0-9]+(\.[0-9]+)?(m|Ki|Mi|Gi|Ti)?$")]


class Strict(msgspec.Struct, forbid_unknown_fields=True):
    """The base: what is not listed is refused."""


class Metadata(Strict):
    name: Name | None = None
    labels: dict[str, str] = {}
    annotations: dict[str, str] = {}


class LabelSelector(Strict):
    matchLabels: dict[str, str]


class ServicePort(Strict):
    name: Name
    port: Port
    targetPort: str | Port
    protocol: Literal["TCP", "UDP"] = "TCP"


class ServiceSpec(Strict):
    selector: dict[str, str]
    ports: list[ServicePort]
    clusterIP: Literal["None"] | None = None
    type: Literal["ClusterIP", "NodePort", "LoadBalancer"] = "ClusterIP"
    publishNotReadyAddresses: bool = False


class Service(Strict, tag_field="kind", tag="Service"):
    apiVersion: Literal["v1"]
    metadata: Metadata
    spec: ServiceSpec


class DisruptionSpec(Strict):
    selector: LabelSelector
    maxUnavailable: int | str | None = None
    minAvailable: int | str | None = None


class PodDisruptionBudget(Strict, tag_field="kind", tag="PodDisruptionBudget"):
    apiVersion: Literal["policy/v1"]
    metadata: Metadata
    spec: DisruptionSpec


class HttpGet(Strict):
    path: Annotated[str, Meta(pattern=r"^/")]
    port: str | Port


class Exec(Strict):
    command: Annotated[list[str], Meta(min_length=1)]


class Probe(Strict):
    httpGet: HttpGet | None = None
    exec: Exec | None = None
    initialDelaySeconds: int = 0
    periodSeconds: Positive = 10
    timeoutSeconds: Positive = 1
    terminationGracePeriodSeconds: Positive | None = None
    failureThreshold: Positive = 3


class Handler(Strict):
    exec: Exec | None = None
    httpGet: HttpGet | None = None


class Lifecycle(Strict):
    preStop: Handler | None = None


class FieldRef(Strict):
    fieldPath: Literal["metadata.name", "metadata.namespace", "spec.nodeName"]


class KeyRef(Strict):
    name: Name
    key: str
    optional: bool = False


class ValueFrom(Strict):
    configMapKeyRef: KeyRef | None = None
    secretKeyRef: KeyRef | None = None
    fieldRef: FieldRef | None = None


class EnvironmentVariable(Strict):
    name: Annotated[str, Meta(pattern=r"^[A-Z_][A-Z0-9_]*$")]
    value: str | None = None
    valueFrom: ValueFrom | None = None


class ContainerPort(Strict):
    name: Annotated[str, Meta(pattern=r"^[a-z0-9-]{1,15}$")]
    containerPort: Port
    protocol: Literal["TCP", "UDP"] = "TCP"


class Capabilities(Strict):
    drop: list[str] = []
    add: list[str] = []


class ContainerSecurity(Strict):
    allowPrivilegeEscalation: bool
    readOnlyRootFilesystem: bool
    capabilities: Capabilities


class Resources(Strict):
    requests: dict[str, Quantity] = {}
    limits: dict[str, Quantity] = {}


class VolumeMount(Strict):
    name: Name
    mountPath: Annotated[str, Meta(pattern=r"^/")]
    readOnly: bool = False


class SecretReference(Strict):
    name: Name
    items: list[dict[Literal["key", "path"], str]] = []


class Container(Strict):
    name: Name
    image: str
    imagePullPolicy: Literal["Always", "IfNotPresent", "Never"]
    resources: Resources
    securityContext: ContainerSecurity
    command: list[str] = []
    args: list[str] = []
    env: list[EnvironmentVariable] = []
    envFrom: list[dict[Literal["secretRef"], SecretReference]] = []
    ports: list[ContainerPort] = []
    startupProbe: Probe | None = None
    livenessProbe: Probe | None = None
    readinessProbe: Probe | None = None
    lifecycle: Lifecycle | None = None
    volumeMounts: list[VolumeMount] = []


class SeccompProfile(Strict):
    type: Literal["RuntimeDefault", "Unconfined", "Localhost"]


class PodSecurity(Strict):
    runAsNonRoot: bool
    runAsUser: int
    runAsGroup: int
    fsGroup: int
    seccompProfile: SeccompProfile
    fsGroupChangePolicy: Literal["Always", "OnRootMismatch"] = "Always"


class PodAffinityTerm(Strict):
    topologyKey: str
    labelSelector: LabelSelector


class WeightedTerm(Strict):
    weight: Annotated[int, Meta(ge=1, le=100)]
    podAffinityTerm: PodAffinityTerm


class PodAntiAffinity(Strict):
    preferredDuringSchedulingIgnoredDuringExecution: list[WeightedTerm]


class Affinity(Strict):
    podAntiAffinity: PodAntiAffinity


class SecretSource(Strict):
    secretName: Name
    defaultMode: int
    items: list[dict[Literal["key", "path"], str]] = []


class ProjectedSource(Strict):
    sources: list[dict[Literal["secret"], SecretReference]]
    defaultMode: int


class EmptyDirectory(Strict):
    medium: Literal["", "Memory"] = ""
    sizeLimit: Quantity | None = None


class Volume(Strict):
    name: Name
    secret: SecretSource | None = None
    emptyDir: EmptyDirectory | None = None
    projected: ProjectedSource | None = None
    persistentVolumeClaim: dict[Literal["claimName"], Name] | None = None


class SpreadConstraint(PodAffinityTerm):
    maxSkew: Positive
    whenUnsatisfiable: Literal["DoNotSchedule", "ScheduleAnyway"]


class PodSpec(Strict):
    containers: Annotated[list[Container], Meta(min_length=1)]
    terminationGracePeriodSeconds: Positive
    automountServiceAccountToken: bool
    securityContext: PodSecurity
    affinity: Affinity | None = None
    restartPolicy: Literal["Always", "OnFailure", "Never"] = "Always"
    serviceAccountName: Name = "default"
    initContainers: list[Container] = []
    volumes: list[Volume] = []
    enableServiceLinks: bool = True
    imagePullSecrets: list[dict[Literal["name"], Name]] = []
    nodeSelector: dict[str, str] = {}
    tolerations: list[dict[str, str]] = []
    priorityClassName: Name | None = None
    topologySpreadConstraints: list[SpreadConstraint] = []


class PodTemplate(Strict):
    metadata: Metadata
    spec: PodSpec


class ClaimSpec(Strict):
    accessModes: list[Literal["ReadWriteOnce", "ReadWriteOncePod"]]
    resources: Resources
    storageClassName: Name | None = None


class VolumeClaim(Strict):
    metadata: Metadata
    spec: ClaimSpec


class StatefulSetSpec(Strict):
    serviceName: Name
    replicas: Positive
    selector: LabelSelector
    template: PodTemplate
    volumeClaimTemplates: list[VolumeClaim]
    podManagementPolicy: Literal["OrderedReady", "Parallel"] = "OrderedReady"


class StatefulSet(Strict, tag_field="kind", tag="StatefulSet"):
    apiVersion: Literal["apps/v1"]
    metadata: Metadata
    spec: StatefulSetSpec


class ConfigMap(Strict, tag_field="kind", tag="ConfigMap"):
    apiVersion: Literal["v1"]
    metadata: Metadata
    data: dict[str, str] = {}


class ServiceAccount(Strict, tag_field="kind", tag="ServiceAccount"):
    apiVersion: Literal["v1"]
    metadata: Metadata


class Rule(Strict):
    apiGroups: list[str]
    resources: list[str]
    resourceNames: list[Name]
    verbs: list[str]


class Role(Strict, tag_field="kind", tag="Role"):
    apiVersion: Literal["rbac.authorization.k8s.io/v1"]
    metadata: Metadata
    rules: list[Rule]


class Reference(Strict):
    kind: Literal["Role", "ClusterRole", "ServiceAccount"]
    name: Name
    apiGroup: str = ""
    namespace: Name | None = None


class RoleBinding(Strict, tag_field="kind", tag="RoleBinding"):
    apiVersion: Literal["rbac.authorization.k8s.io/v1"]
    metadata: Metadata
    roleRef: Reference
    subjects: list[Reference]


class JobSpec(Strict):
    template: PodTemplate
    backoffLimit: Positive
    ttlSecondsAfterFinished: int | None = None


class Job(Strict, tag_field="kind", tag="Job"):
    apiVersion: Literal["batch/v1"]
    metadata: Metadata
    spec: JobSpec


class ClusterRole(Role, tag="ClusterRole"):
    pass


class ClusterRoleBinding(RoleBinding, tag="ClusterRoleBinding"):
    pass


class Secret(Strict, tag_field="kind", tag="Secret"):
    apiVersion: Literal["v1"]
    metadata: Metadata
    data: dict[str, str]


class IngressRule(Strict, rename={"peers": "from"}):
    peers: Annotated[list[dict[str, Any]], Meta(min_length=1)]
    ports: list[dict[Literal["port"], Port]] = []


class NetworkPolicySpec(Strict):
    podSelector: LabelSelector
    policyTypes: list[Literal["Ingress"]]
    ingress: list[IngressRule]


class NetworkPolicy(Strict, tag_field="kind", tag="NetworkPolicy"):
    apiVersion: Literal["networking.k8s.io/v1"]
    metadata: Metadata
    spec: NetworkPolicySpec


class CertificateSpec(Strict):
    secretName: Name
    issuerRef: dict[Literal["name", "kind", "group"], str]
    duration: Annotated[str, Meta(pattern=r"^[0-9]+h$")]
    commonName: str
    usages: list[Literal["digital signature", "server auth", "client auth"]]
    privateKey: dict[Literal["algorithm", "rotationPolicy"], str]
    ipAddresses: list[str]
    dnsNames: list[str]


class Certificate(Strict, tag_field="kind", tag="Certificate"):
    apiVersion: Literal["cert-manager.io/v1"]
    metadata: Metadata
    spec: CertificateSpec


class MonitorSpec(Strict):
    selector: LabelSelector
    endpoints: list[dict[Literal["port", "path", "interval"], str]]


class ServiceMonitor(Strict, tag_field="kind", tag="ServiceMonitor"):
    apiVersion: Literal["monitoring.coreos.com/v1"]
    metadata: Metadata
    spec: MonitorSpec


KubernetesObject = (
    Service
    | PodDisruptionBudget
    | StatefulSet
    | ConfigMap
    | ServiceAccount
    | Role
    | RoleBinding
    | Job
    | ClusterRole
    | ClusterRoleBinding
    | Secret
    | NetworkPolicy
    | Certificate
    | ServiceMonitor
)


def load(text: str) -> list[KubernetesObject]:
    """Read a manifest. Raises msgspec.ValidationError naming the place of what is wrong."""
    documents: list[Any] = list(yaml.safe_load_all(text))
    return [msgspec.convert(document, KubernetesObject) for document in documents]
