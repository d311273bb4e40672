/**
 * Installs the Helm chart on a Kubernetes API server for tests. That server has no controllers to
 * create pods, so `Release` derives them from the installed workloads.
 */
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import { runHelm } from "../../integration/helm.ts";
import type { KubeApiserver } from "../../integration/kube-apiserver.ts";
import type { Pod } from "../../integration/pod-runner.ts";

export interface ReleaseOptions {
  readonly api: KubeApiserver;
  /** The folder with the API server's kubeconfig. */
  readonly home: string;
  /** The path of the chart's package. */
  readonly chart: string;
  readonly namespace: string;
  readonly values: Settings;
}

export class Release {
  readonly #options: ReleaseOptions;

  constructor(options: ReleaseOptions) {
    this.#options = options;
  }

  /** Installs or upgrades the release, with `changes` merged over its initial values. */
  apply(changes: Settings = {}): void {
    const { home, chart, namespace, values } = this.#options;
    const args = ["upgrade", "--install", "lokits", chart, `--namespace=${namespace}`];
    runHelm(home, args, mergeSettings(values, changes));
  }

  /** Rolls back with client-side apply, as Helm 3 does. */
  rollBack(revision: number): void {
    const { home, namespace } = this.#options;
    runHelm(home, [
      "rollback",
      "lokits",
      `${revision}`,
      "--server-side=false",
      `--namespace=${namespace}`,
    ]);
  }

  readSecret(name = "lokits"): Promise<Record<string, string>> {
    return this.#options.api.readSecret(this.#options.namespace, name);
  }

  /** Returns the pods of the StatefulSet. Rejects if their namespace does not admit them. */
  async serverPods(): Promise<Pod[]> {
    const { namespace } = this.#options;
    const statefulSet = await this.#readSpec(namespace, "statefulsets/lokits");
    const volumeName = statefulSet.volumeClaimTemplates[0].metadata.name;
    const pods: Pod[] = [];
    for (let ordinal = 0; ordinal < statefulSet.replicas; ordinal++) {
      const name = `lokits-${ordinal}`;
      const template = structuredClone(statefulSet.template);
      template.spec.volumes.push({ name: volumeName, persistentVolumeClaim: { claimName: name } });
      pods.push(await this.#admit(namespace, name, template));
    }
    return pods;
  }

  /** Returns a pod of the DaemonSet in `namespace`. Rejects if that does not admit it. */
  async agentPod(namespace: string): Promise<Pod> {
    const { template } = await this.#readSpec(namespace, "daemonsets/lokits-agent");
    return await this.#admit(namespace, "lokits-agent-x", template);
  }

  async #readSpec(namespace: string, workload: string) {
    const path = `/apis/apps/v1/namespaces/${namespace}/${workload}`;
    return JSON.parse(await this.#options.api.call("GET", path)).spec;
  }

  /** Passes a pod through the API server's validation and admission control, without storing it. */
  async #admit(namespace: string, name: string, template: Pod): Promise<Pod> {
    const pod = { ...template, metadata: { ...template.metadata, name, namespace } };
    await this.#options.api.call("POST", `/api/v1/namespaces/${namespace}/pods?dryRun=All`, pod);
    return pod;
  }
}
