/** `kubernetes_sd_configs`: the pods of this node as targets. Their logs are files, which relabelling names. */
import { itemsOf, textOf, textsOf } from "../../../../core/agent/config/raw.ts";
import {
  type KubernetesObject,
  type Pod,
  podTargets,
} from "../../../../core/agent/sources/pod-labels.ts";
import type { Discovery } from "../../../../core/agent/target-table.ts";
import type { Item } from "../../../../core/config/value.ts";
import { HttpClient } from "../../../common/http-client.ts";
import { accessOf } from "./kubernetes-access.ts";
import { KubernetesWatch } from "./kubernetes-watch.ts";
import { type JobSourceParts, keepAt } from "./source.ts";

export class PodDiscovery implements Discovery {
  readonly #parts: JobSourceParts;
  readonly #host: string;
  readonly #pods: readonly KubernetesWatch<Pod>[];
  readonly #nodes: readonly KubernetesWatch<KubernetesObject>[];
  /** The same targets while a pod and its node are the same. */
  readonly #known = new WeakMap<Pod, { node: unknown; targets: Map<string, string>[] }>();
  #hasWarned = false;

  /** `host` is the name of this node. Throws when the settings are wrong. */
  constructor(settings: Item, host: string, parts: JobSourceParts) {
    const { url, http, namespace } = accessOf(settings);
    const client = new HttpClient(http);
    const watch = (path: string, role: string, ours: string) => {
      const selectors = itemsOf(settings["selectors"]).filter((each) => each["role"] === role);
      const given = (kind: string) => selectors.map((each) => textOf(each[kind])).filter(Boolean);
      const fields = given("field");
      // Every agent of a cluster would else be told of all its pods.
      if (!fields.join().includes(ours)) fields.push(`${ours}=${host}`);
      const address = new URL(`${url.replace(/\/$/, "")}/api/v1/${path}`);
      address.searchParams.set("fieldSelector", fields.join());
      if (given("label").length > 0)
        address.searchParams.set("labelSelector", given("label").join());
      return new KubernetesWatch<Pod>(client, address);
    };
    const names = new Set(textsOf(settings["namespaces.names"]));
    if (settings["namespaces.own_namespace"] === true) {
      if (namespace === undefined)
        throw new Error("cannot use 'api_server' and 'namespaces.own_namespace' simultaneously");
      names.add(namespace);
    }
    const paths = [...names].map((name) => `namespaces/${encodeURIComponent(name)}/pods`);
    this.#parts = parts;
    this.#host = host;
    this.#pods = (paths.length > 0 ? paths : ["pods"]).map((path) =>
      watch(path, "pod", "spec.nodeName"),
    );
    this.#nodes =
      settings["attach_metadata.node"] === true ? [watch("nodes", "node", "metadata.name")] : [];
  }

  get version(): number {
    return [...this.#pods, ...this.#nodes].reduce((sum, { version }) => sum + version, 0);
  }

  targets(): Map<string, string>[] {
    // Lines that were read before the node is known would lack its labels.
    if (this.#nodes[0]?.version === 0) return [];
    const pods = this.#pods.flatMap(({ objects }) => [...objects.values()]);
    if (pods.length === 0 && !this.#hasWarned && this.#pods.every(({ version }) => version > 0)) {
      this.#hasWarned = true;
      const text = "no pods were found on this node: HOSTNAME must be its name";
      this.#parts.journal.log("warn", text, { job: this.#parts.job.name, node: this.#host });
    }
    return pods.flatMap((pod) => {
      const node = this.#nodes[0]?.objects.get(`/${pod.spec?.nodeName}`);
      let known = this.#known.get(pod);
      if (known === undefined || known.node !== node)
        this.#known.set(pod, (known = { node, targets: podTargets(pod, node) }));
      return known.targets;
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { journal, job, isOnce } = this.#parts;
    const failed = (error: string) =>
      journal.log("error", "Kubernetes cannot be asked", { job: job.name, error });
    const watching = [...this.#pods, ...this.#nodes].map((watch) =>
      keepAt(() => (isOnce ? watch.list(signal) : watch.follow(signal)), this.#parts, {
        signal,
        failed,
      }),
    );
    await Promise.all(watching);
  }
}
