/** Builds a container's discovery labels, named as in Prometheus' `docker_sd_config`. */
import { sanitizeLabelName } from "../target.ts";

type StringMap = Readonly<Record<string, string>> | null;

/** An item of `/containers/json`. */
export interface Container {
  readonly Id: string;
  readonly Names?: readonly string[];
  readonly State?: string;
  /** Unix seconds. */
  readonly Created?: number;
  readonly Labels?: StringMap;
  readonly Ports?:
    | readonly { IP?: string; PrivatePort: number; PublicPort?: number; Type: string }[]
    | null;
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly NetworkSettings?: {
    readonly Networks?: Readonly<Record<string, { NetworkID?: string; IPAddress?: string }>>;
  };
}

/** An item of `/networks`. */
export interface Network {
  readonly Id: string;
  readonly Scope?: string;
  readonly Internal?: boolean;
  readonly Ingress?: boolean;
  readonly Labels?: StringMap;
}

/**
 * Returns a container's `__meta_docker_*` labels. Prometheus makes a target per network and port,
 * but a container has only one log, so only the first of each is used.
 */
export function containerLabels(
  container: Container,
  { networks, port, host }: { networks: readonly Network[]; port: number; host: string },
): Map<string, string> {
  const labels = new Map<string, string>();
  const set = (prefix: string, values: object | null | undefined) => {
    for (const [name, value] of Object.entries(values ?? {}))
      if (value !== undefined)
        labels.set(`__meta_docker_${prefix}_${sanitizeLabelName(name)}`, `${value}`);
  };
  const mode = container.HostConfig?.NetworkMode;
  const [name, endpoint] = Object.entries(container.NetworkSettings?.Networks ?? {})[0] ?? [];
  const network = networks.find(({ Id }) => Id === endpoint?.NetworkID);
  const tcpPort = container.Ports?.find(({ Type }) => Type === "tcp");
  set("container", { id: container.Id, name: container.Names?.[0], network_mode: mode });
  set("container_label", container.Labels);
  set("network", { name, id: endpoint?.NetworkID, ip: endpoint?.IPAddress, scope: network?.Scope });
  set("network", { internal: network?.Internal, ingress: network?.Ingress });
  set("network_label", network?.Labels);
  set("port", {
    private: tcpPort?.PrivatePort,
    public: tcpPort?.PublicPort,
    public_ip: tcpPort?.IP,
  });
  const address = `${endpoint?.IPAddress ?? ""}:${tcpPort?.PrivatePort ?? port}`;
  return labels.set("__address__", mode === "host" ? host : address);
}
