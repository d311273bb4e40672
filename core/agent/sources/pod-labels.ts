/** Builds a pod's discovery labels, named as in Prometheus' `kubernetes_sd_config`. */
import type { Label } from "../../model/labels.ts";
import { sanitizeLabelName } from "../target.ts";

export interface KubernetesObject {
  readonly metadata: {
    readonly name?: string;
    readonly namespace?: string;
    readonly uid?: string;
    readonly resourceVersion?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly ownerReferences?: readonly { kind: string; name: string; controller?: boolean }[];
  };
}

interface Container {
  readonly name: string;
  readonly image?: string;
  readonly ports?: readonly { name?: string; containerPort: number; protocol?: string }[];
}

type Statuses = readonly { readonly name: string; readonly containerID?: string }[];

export interface Pod extends KubernetesObject {
  readonly spec?: {
    readonly nodeName?: string;
    readonly containers?: readonly Container[];
    readonly initContainers?: readonly Container[];
  };
  readonly status?: {
    readonly phase?: string;
    readonly podIP?: string;
    readonly hostIP?: string;
    readonly conditions?: readonly { type: string; status: string }[];
    readonly containerStatuses?: Statuses;
    readonly initContainerStatuses?: Statuses;
  };
}

/**
 * Returns one target per container port, or one for a container without ports. Returns no targets
 * for a pod that has not been assigned an IP address yet.
 */
export function podTargets(pod: Pod, node?: KubernetesObject): Map<string, string>[] {
  const { metadata, spec = {}, status = {} } = pod;
  const { podIP: ip = "", containerStatuses = [], initContainerStatuses = [] } = status;
  // A finished pod may no longer have an IP address, but its logs must still be read.
  if (ip === "" && status.phase !== "Failed" && status.phase !== "Succeeded") return [];
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  const ready = status.conditions?.find(({ type }) => type === "Ready")?.status ?? "unknown";
  const podLabels = [
    ...metaLabels("", { namespace: metadata.namespace }),
    ...objectLabels("pod_", pod),
    ...metaLabels("pod_", {
      ip,
      uid: metadata.uid,
      ready: ready.toLowerCase(),
      phase: status.phase,
    }),
    ...metaLabels("pod_", { node_name: spec.nodeName, host_ip: status.hostIP }),
    ...metaLabels("pod_controller_", { kind: owner?.kind, name: owner?.name }),
    ...(node === undefined ? [] : objectLabels("node_", node)),
  ];
  const { containers = [], initContainers = [] } = spec;
  const statuses = [...containerStatuses, ...initContainerStatuses];
  return [...containers, ...initContainers].flatMap(({ name, image, ports = [] }, index) => {
    const id = statuses.find((container) => container.name === name)?.containerID;
    const init = index >= containers.length;
    const containerLabels = [
      ...podLabels,
      ...metaLabels("pod_container_", { name, image, id, init }),
    ];
    if (ports.length === 0) return [new Map(containerLabels).set("__address__", ip)];
    return ports.map(({ name, containerPort: number, protocol }) => {
      const labels = new Map([
        ...containerLabels,
        ...metaLabels("pod_container_port_", { name, number, protocol }),
      ]);
      return labels.set("__address__", `${ip.includes(":") ? `[${ip}]` : ip}:${number}`);
    });
  });
}

function objectLabels(prefix: string, { metadata }: KubernetesObject): Label[] {
  const withPresence = (kind: string, values: object | undefined): Label[] => [
    ...metaLabels(`${prefix}${kind}_`, values),
    ...metaLabels(`${prefix}${kind}present_`, values).map(([name]): Label => [name, "true"]),
  ];
  const { name, labels, annotations } = metadata;
  return [
    ...metaLabels(prefix, { name }),
    ...withPresence("label", labels),
    ...withPresence("annotation", annotations),
  ];
}

function metaLabels(prefix: string, values: object | undefined): Label[] {
  return Object.entries(values ?? {}).flatMap(([name, value]): Label[] =>
    value === undefined
      ? []
      : [[`__meta_kubernetes_${prefix}${sanitizeLabelName(name)}`, `${value}`]],
  );
}
