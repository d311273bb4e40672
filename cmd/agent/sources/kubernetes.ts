/**
 * Implements the agent's `kubernetes_sd_configs`: watches the Kubernetes API for the pods on this
 * node, and reports their containers as targets. A target is a set of `__meta_kubernetes_*` labels,
 * from which the user's relabelling rules derive the path of the log files to tail.
 */
import { asItems, asString, asStrings } from "../../../core/agent/config/values.ts";
import {
  type KubernetesObject,
  type Pod,
  podTargets,
} from "../../../core/agent/sources/pod-labels.ts";
import type { Discovery } from "../../../core/agent/target-table.ts";
import type { Item } from "../../../core/config/value.ts";
import { HttpClient } from "../../platform/http-client.ts";
import { resolveApiAccess } from "./kubernetes-access.ts";
import { KubernetesWatch } from "./kubernetes-watch.ts";
import { type JobSourceDeps, runWithBackoff } from "./source.ts";

export class PodDiscovery implements Discovery {
  readonly #deps: JobSourceDeps;
  readonly #host: string;
  readonly #podWatches: readonly KubernetesWatch<Pod>[];
  readonly #nodeWatches: readonly KubernetesWatch<KubernetesObject>[];
  /** Caches each pod's targets until the pod or its node changes. */
  readonly #cache = new WeakMap<Pod, { node: unknown; targets: Map<string, string>[] }>();
  #hasWarned = false;

  /** `host` is the name of this node. Throws if the settings are invalid. */
  constructor(settings: Item, host: string, deps: JobSourceDeps) {
    const { url, http, namespace } = resolveApiAccess(settings);
    const client = new HttpClient(http);
    const watch = (path: string, role: string, nodeField: string) => {
      const selectors = asItems(settings["selectors"]).filter(
        (selector) => selector["role"] === role,
      );
      const getSelectors = (kind: string) =>
        selectors.map((selector) => asString(selector[kind])).filter(Boolean);
      const fields = getSelectors("field");
      // Without this selector, every agent would receive all pods of the cluster.
      if (!fields.join().includes(nodeField)) fields.push(`${nodeField}=${host}`);
      const address = new URL(`${url.replace(/\/$/, "")}/api/v1/${path}`);
      address.searchParams.set("fieldSelector", fields.join());
      if (getSelectors("label").length > 0)
        address.searchParams.set("labelSelector", getSelectors("label").join());
      return new KubernetesWatch<Pod>(client, address);
    };
    const namespaces = new Set(asStrings(settings["namespaces.names"]));
    if (settings["namespaces.own_namespace"] === true) {
      if (namespace === undefined)
        throw new Error("cannot use 'api_server' and 'namespaces.own_namespace' simultaneously");
      namespaces.add(namespace);
    }
    const paths = [...namespaces].map((name) => `namespaces/${encodeURIComponent(name)}/pods`);
    this.#deps = deps;
    this.#host = host;
    this.#podWatches = (paths.length > 0 ? paths : ["pods"]).map((path) =>
      watch(path, "pod", "spec.nodeName"),
    );
    this.#nodeWatches =
      settings["attach_metadata.node"] === true ? [watch("nodes", "node", "metadata.name")] : [];
  }

  /** Grows whenever a pod or node changes, so that callers know to read `targets()` again. */
  get version(): number {
    return [...this.#podWatches, ...this.#nodeWatches].reduce(
      (sum, { version }) => sum + version,
      0,
    );
  }

  targets(): Map<string, string>[] {
    // Report no targets until the node has been listed, or the first lines would lack its labels.
    if (this.#nodeWatches[0]?.version === 0) return [];
    // A watch has version 0 until its first list, so the warning below waits for all lists.
    const pods = this.#podWatches.flatMap(({ objects }) => [...objects.values()]);
    if (
      pods.length === 0 &&
      !this.#hasWarned &&
      this.#podWatches.every(({ version }) => version > 0)
    ) {
      this.#hasWarned = true;
      const text = "no pods were found on this node: HOSTNAME must be its name";
      this.#deps.logger.log("warn", text, { job: this.#deps.job.name, node: this.#host });
    }
    return pods.flatMap((pod) => {
      // Keys are `namespace/name`, and nodes have no namespace.
      const node = this.#nodeWatches[0]?.objects.get(`/${pod.spec?.nodeName}`);
      let cached = this.#cache.get(pod);
      if (cached === undefined || cached.node !== node) {
        cached = { node, targets: podTargets(pod, node) };
        this.#cache.set(pod, cached);
      }
      return cached.targets;
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { logger, job, isOneShot } = this.#deps;
    const onError = (error: string) =>
      logger.log("error", "Kubernetes API request failed", { job: job.name, error });
    const watching = [...this.#podWatches, ...this.#nodeWatches].map((watch) =>
      runWithBackoff(() => (isOneShot ? watch.list(signal) : watch.follow(signal)), this.#deps, {
        signal,
        onError,
      }),
    );
    await Promise.all(watching);
  }
}
