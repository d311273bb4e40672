/** A real Kubernetes API server on loopback, without nodes or controllers. `.ci/run` installs it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { TestCertificates } from "../../adapters/runtime/bun/testing/certificates.ts";
import { TOOLS_DIR } from "./emulator.ts";
import { freePort } from "./free-port.ts";

const PROGRAM = join(TOOLS_DIR, "kubernetes/bin/kube-apiserver");

/**
 * The value for a test's `skip` option: a reason if a required program is missing, and false
 * otherwise.
 */
export const WITHOUT_KUBE_APISERVER =
  !(existsSync(PROGRAM) && Bun.which("etcd") && Bun.which("openssl")) &&
  "there is no kube-apiserver, etcd or openssl";

export interface KubeApiserver {
  readonly url: string;
  readonly caCertificate: string;
  /**
   * Sends a request as the cluster administrator and returns the body. Rejects unless the status is
   * 2xx.
   */
  call(method: string, path: string, body?: object): Promise<string>;
  /** Returns the decoded values of a Secret. */
  readSecret(namespace: string, name: string): Promise<Record<string, string>>;
  stop(): Promise<void>;
}

/** Starts etcd and the API server, and writes `ca.pem` and a `kubeconfig` into `folder`. */
export async function startKubeApiserver(folder: string): Promise<KubeApiserver> {
  const certificates = new TestCertificates(folder);
  certificates.createAuthority("ca");
  certificates.issue("api", "ca");
  // The columns are the token, the user name, the user ID and the group.
  writeFileSync(join(folder, "tokens.csv"), "admin-token,admin,1,system:masters\n");
  const port = await freePort();
  const url = `https://127.0.0.1:${port}`;
  const caCertificate = certificates.text("ca.pem");
  writeKubeconfig(folder, url);
  const etcd = `http://127.0.0.1:${await freePort()}`;
  const etcdFlags = `--data-dir=etcd --listen-client-urls=${etcd} --advertise-client-urls=${etcd}
    --listen-peer-urls=http://127.0.0.1:${await freePort()}`;
  const flags = `--etcd-servers=${etcd} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port=${port}
    --tls-cert-file=api.pem --tls-private-key-file=api.key --token-auth-file=tokens.csv --authorization-mode=RBAC
    --service-account-key-file=api.pem --service-account-signing-key-file=api.key --service-account-issuer=${url}
    --service-cluster-ip-range=10.96.0.0/16 --endpoint-reconciler-type=none --disable-admission-plugins=ServiceAccount`;
  let log = "";
  const start = (program: string, args: string) => {
    const child = spawn(program, args.split(/\s+/), {
      cwd: folder,
      stdio: ["ignore", "ignore", "pipe"],
    });
    child.stderr.on("data", (text) => (log = (log + text).slice(-2000)));
    process.once("exit", () => child.kill("SIGKILL"));
    return child;
  };
  const children = [start("etcd", etcdFlags), start(PROGRAM, flags)];
  const exits = children.map((child) => once(child, "exit"));
  const stop = async () => {
    for (const child of children) child.kill("SIGKILL");
    await Promise.all(exits);
  };
  const call: KubeApiserver["call"] = async (method, path, body) => {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const response = await fetch(url + path, {
      method,
      headers: { Authorization: "Bearer admin-token", "Content-Type": type },
      body: body === undefined ? null : JSON.stringify(body),
      tls: { ca: caCertificate },
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text;
  };
  const readSecret: KubeApiserver["readSecret"] = async (namespace, name) => {
    const { data } = JSON.parse(
      await call("GET", `/api/v1/namespaces/${namespace}/secrets/${name}`),
    );
    const decode = (base64: string) => Buffer.from(base64, "base64").toString();
    return Object.fromEntries(Object.keys(data).map((key) => [key, decode(data[key])]));
  };
  const deadline = Date.now() + 100_000;
  while ((await call("GET", "/readyz").catch(() => "")) !== "ok") {
    if (Date.now() > deadline || children.some(({ exitCode }) => exitCode !== null)) {
      await stop();
      throw new Error(`kube-apiserver did not start: ${log}`);
    }
    await sleep(250);
  }
  return { url, caCertificate, call, readSecret, stop };
}

function writeKubeconfig(folder: string, url: string): void {
  const kubeconfig = {
    clusters: [{ name: "test", cluster: { server: url, "certificate-authority": "ca.pem" } }],
    users: [{ name: "admin", user: { token: "admin-token" } }],
    contexts: [{ name: "test", context: { cluster: "test", user: "admin" } }],
    "current-context": "test",
  };
  writeFileSync(join(folder, "kubeconfig"), JSON.stringify(kubeconfig), { mode: 0o600 });
}
