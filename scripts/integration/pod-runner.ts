/**
 * Runs pods for tests, in place of a kubelet and a container engine. It needs root.
 *
 * A pod's first container runs in a chroot of the unpacked image, which is read-only, with the
 * pod's user, host name, command, environment and volumes. Pods share the host's network: each has
 * a loopback address, and /etc/hosts takes the place of the cluster's DNS. Resource limits,
 * capabilities and seccomp profiles are not applied.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runTool } from "../build/package/files.ts";
import type { KubeApiserver } from "./kube-apiserver.ts";

export const NODE_NAME = "node-a";
const SERVICE_ACCOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount";

/** The reason to skip tests that run pods, or false if mount namespaces can be created. */
export const WITHOUT_MOUNTS =
  spawnSync("unshare", ["--mount", "--uts", "true"]).status !== 0 && "mounting is not permitted";

/** The fields of a Kubernetes pod that the runner uses. */
export interface Pod {
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: {
    readonly serviceAccountName: string;
    readonly automountServiceAccountToken?: boolean;
    readonly securityContext: { runAsUser: number; runAsGroup: number; fsGroup?: number };
    readonly containers: readonly [Container];
    readonly volumes: readonly Volume[];
  };
}

interface Container {
  readonly command?: readonly string[];
  readonly args: readonly string[];
  readonly env: readonly {
    name: string;
    value?: string;
    valueFrom?: { fieldRef: { fieldPath: string } };
  }[];
  readonly ports: readonly { name: string; containerPort: number }[];
  readonly readinessProbe: { httpGet?: { path: string; port: string } };
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[];
}

interface Volume {
  readonly name: string;
  readonly secret?: { secretName: string };
  readonly hostPath?: { path: string };
  readonly persistentVolumeClaim?: { claimName: string };
}

interface Mount {
  readonly source: string;
  readonly mountPath: string;
  readonly readOnly?: boolean;
}

/** An image's defaults for its containers. */
interface ImageConfig {
  readonly User: string;
  readonly Entrypoint: readonly string[];
  readonly Env: readonly string[];
}

export class RunningPod {
  /** Everything that the container has printed. */
  log = "";
  readonly #container: Container;
  readonly #address: string;
  readonly #process: ChildProcess;
  readonly #exited: Promise<unknown>;

  constructor(container: Container, address: string, child: ChildProcess) {
    this.#container = container;
    this.#address = address;
    this.#process = child;
    this.#exited = once(child, "close");
    for (const stream of [child.stdout, child.stderr])
      stream!.on("data", (text) => (this.log += text));
    process.once("exit", () => child.kill("SIGKILL"));
  }

  url(portName = "http"): string {
    const { containerPort } = this.#container.ports.find(({ name }) => name === portName)!;
    return `http://${this.#address}:${containerPort}`;
  }

  /** Waits until the container's HTTP readiness probe succeeds. */
  async waitUntilReady(): Promise<void> {
    const { path, port } = this.#container.readinessProbe.httpGet!;
    while (this.#process.exitCode === null && this.#process.signalCode === null) {
      const response = await fetch(this.url(port) + path).catch(() => undefined);
      if (response?.ok) return;
      await Bun.sleep(200);
    }
    throw new Error(`the container exited before it was ready:\n${this.log}`);
  }

  stop(signal: NodeJS.Signals): Promise<number | null> {
    this.#process.kill(signal);
    return this.waitForExit();
  }

  /** Returns the exit code, or null if a signal killed the container. */
  async waitForExit(): Promise<number | null> {
    await this.#exited;
    return this.#process.exitCode;
  }
}

export class PodRunner {
  readonly imageConfig: ImageConfig;
  readonly #folder: string;
  readonly #rootfs: string;
  readonly #api: KubeApiserver;
  readonly #pods: RunningPod[] = [];

  /** Unpacks the image, an OCI archive with one architecture, into `folder`. */
  constructor(folder: string, image: { archive: string; tag: string }, api: KubeApiserver) {
    this.#folder = folder;
    this.#rootfs = join(folder, "rootfs");
    this.#api = api;
    const layout = makeDirectory(join(folder, "image"));
    runTool(["tar", "-xf", image.archive], layout);
    runTool(["umoci", "raw", "unpack", `--image=${layout}:${image.tag}`, this.#rootfs]);
    this.imageConfig = readImageConfig(layout);
  }

  /** Replaces the DNS records of all pods, including running ones. */
  setDnsRecords(addressesByName: Record<string, readonly string[]>): void {
    const lines = Object.entries(addressesByName).flatMap(([name, addresses]) =>
      addresses.map((address) => `${address} ${name}\n`),
    );
    writeFileSync(join(this.#rootfs, "etc/hosts"), lines.join(""));
  }

  /** Creates and returns the directory that stands for a path on the node. */
  hostPath(path: string): string {
    return makeDirectory(join(this.#folder, "node", path));
  }

  async start(pod: Pod, address: string): Promise<RunningPod> {
    const [container] = pod.spec.containers;
    const { runAsUser, runAsGroup } = pod.spec.securityContext;
    const environment = this.#buildEnvironment(container, address);
    const command = [...(container.command ?? this.imageConfig.Entrypoint), ...container.args];
    const script = [
      `hostname ${pod.metadata.name}`,
      ...this.#prepareMounts(await this.#listMounts(pod)),
      'exec "$@"',
    ];
    // Each command runs the next: `unshare` creates the namespaces, the shell mounts the volumes,
    // `env` sets the environment, and `chroot` enters the image.
    const args = [
      ["--mount", "--uts", "sh", "-ec", script.join("\n"), "sh"],
      ["env", "-i", ...this.imageConfig.Env, ...[...environment].map((entry) => entry.join("="))],
      [Bun.which("chroot")!, `--userspec=${runAsUser}:${runAsGroup}`, this.#rootfs],
      command.map((word) => expandVariables(word, environment)),
    ];
    const child = spawn("unshare", args.flat(), { stdio: ["ignore", "pipe", "pipe"] });
    const running = new RunningPod(container, address, child);
    this.#pods.push(running);
    return running;
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#pods.splice(0).map((pod) => pod.stop("SIGKILL")));
  }

  #buildEnvironment(container: Container, address: string): Map<string, string> {
    const fields: Record<string, string> = { "status.podIP": address, "spec.nodeName": NODE_NAME };
    const { hostname, port } = new URL(this.#api.url);
    const environment = new Map([
      ["KUBERNETES_SERVICE_HOST", hostname],
      ["KUBERNETES_SERVICE_PORT", port],
    ]);
    for (const { name, value = "", valueFrom } of container.env) {
      if (valueFrom) environment.set(name, fields[valueFrom.fieldRef.fieldPath]!);
      else environment.set(name, expandVariables(value, environment));
    }
    return environment;
  }

  async #listMounts(pod: Pod): Promise<Mount[]> {
    const mounts: Mount[] = [
      { source: "/proc", mountPath: "/proc" },
      { source: "/dev", mountPath: "/dev" },
    ];
    for (const mount of pod.spec.containers[0].volumeMounts) {
      const volume = pod.spec.volumes.find(({ name }) => name === mount.name)!;
      mounts.push({ ...mount, source: await this.#openVolume(pod, volume) });
    }
    if (pod.spec.automountServiceAccountToken !== false)
      mounts.push({ source: await this.#issueToken(pod), mountPath: SERVICE_ACCOUNT_PATH });
    return mounts;
  }

  /** Creates the mount points, and returns the shell commands that mount the image and volumes. */
  #prepareMounts(mounts: readonly Mount[]): string[] {
    const rootMount = { source: this.#rootfs, mountPath: "/", readOnly: true };
    return [rootMount, ...mounts].map(({ source, mountPath, readOnly }) => {
      const target = makeDirectory(join(this.#rootfs, mountPath));
      return `mount --rbind -o ${readOnly ? "ro" : "rw"} '${source}' '${target}'`;
    });
  }

  /** Returns a directory with the volume's content. Claims and host paths outlive the pod. */
  async #openVolume({ metadata, spec }: Pod, volume: Volume): Promise<string> {
    if (volume.hostPath) return this.hostPath(volume.hostPath.path);
    if (volume.secret)
      return this.#writeVolume(
        await this.#api.readSecret(metadata.namespace, volume.secret.secretName),
      );
    const claim = volume.persistentVolumeClaim?.claimName;
    const path = claim
      ? this.hostPath(`claims/${metadata.namespace}/${claim}`)
      : this.#writeVolume({});
    chownSync(path, 0, spec.securityContext.fsGroup ?? 0);
    chmodSync(path, 0o775);
    return path;
  }

  /** Returns a directory with the credentials of the pod's service account. */
  async #issueToken({ metadata: { namespace }, spec }: Pod): Promise<string> {
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${spec.serviceAccountName}/token`;
    const { token } = JSON.parse(await this.#api.call("POST", path, {})).status;
    return this.#writeVolume({ token, namespace, "ca.crt": this.#api.caCertificate });
  }

  #writeVolume(files: Record<string, string>): string {
    const path = mkdtempSync(join(this.#folder, "volume-"));
    chmodSync(path, 0o755);
    for (const [name, text] of Object.entries(files)) writeFileSync(join(path, name), text);
    return path;
  }
}

function makeDirectory(path: string): string {
  mkdirSync(path, { recursive: true });
  return path;
}

/** Replaces `$(NAME)`, as Kubernetes does in arguments and variables. */
function expandVariables(text: string, environment: ReadonlyMap<string, string>): string {
  return text.replaceAll(/\$\((\w+)\)/g, (reference, name) => environment.get(name) ?? reference);
}

function readImageConfig(layout: string): ImageConfig {
  const readJson = (path: string) => JSON.parse(readFileSync(join(layout, path), "utf8"));
  const readBlob = ({ digest }: { digest: string }) =>
    readJson(`blobs/${digest.replace(":", "/")}`);
  const index = readBlob(readJson("index.json").manifests[0]);
  const manifest = readBlob(index.manifests[0]);
  return readBlob(manifest.config).config;
}
