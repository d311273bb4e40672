/**
 * Resolves the Kubernetes API server's URL and credentials from the settings, a kubeconfig or the
 * pod's service account.
 */

import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { asString, nodeAt } from "../../../core/agent/config/values.ts";
import type { Item } from "../../../core/config/value.ts";
import { readYaml, type YamlNode } from "../../../core/config/yaml.ts";
import { formatAuthority } from "../../../core/ports/http-server.ts";
import { readTextFileSync } from "../../platform/text-file.ts";

export interface ApiAccess {
  readonly url: string;
  /** Authentication, TLS and proxy settings, keyed as in Prometheus' `http_config`. */
  readonly http: Item;
  /** The namespace that `own_namespace` refers to. */
  readonly namespace: string | undefined;
}

/** The environment variables and service account directory of a pod. */
export interface PodEnvironment {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly serviceAccountDir: string;
}

const IN_CLUSTER: PodEnvironment = {
  env: process.env,
  serviceAccountDir: "/var/run/secrets/kubernetes.io/serviceaccount",
};

export function resolveApiAccess(
  settings: Item,
  { env, serviceAccountDir } = IN_CLUSTER,
): ApiAccess {
  const server = asString(settings["api_server"]);
  const file = asString(settings["kubeconfig_file"]);
  if (server !== "" && file !== "")
    throw new Error("cannot use 'kubeconfig_file' and 'api_server' simultaneously");
  if (file !== "") return readKubeconfig(file);
  if (server !== "") {
    const url = server.includes("://") ? server : `https://${server}`;
    return { url, http: settings, namespace: undefined };
  }
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = env;
  if (!host || !port) {
    throw new Error(
      "unable to load in-cluster configuration, KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT must be defined; outside of a pod set api_server or kubeconfig_file",
    );
  }
  const usesOwnNamespace = settings["namespaces.own_namespace"] === true;
  return {
    url: `https://${formatAuthority(host, Number(port))}`,
    http: {
      bearer_token_file: `${serviceAccountDir}/token`,
      "tls_config.ca_file": `${serviceAccountDir}/ca.crt`,
    },
    namespace: usesOwnNamespace
      ? readFileSync(`${serviceAccountDir}/namespace`, "utf8").trim()
      : undefined,
  };
}

function readKubeconfig(file: string): ApiAccess {
  const { root } = readYaml(readTextFileSync(file));
  // Looks up a list such as `users: [{name, user: {…}}]` by name, and returns the inner object.
  const findNamed = (kind: string, name: string) => {
    const list = nodeAt(root, `${kind}s`);
    const items = list?.kind === "list" ? list.items : [];
    return nodeAt(
      items.find((item) => readString(item, "name") === name),
      kind,
    );
  };
  const context = findNamed("context", readString(root, "current-context"));
  const [cluster, user] = ["cluster", "user"].map((kind) =>
    findNamed(kind, readString(context, kind)),
  );
  const url = readString(cluster, "server");
  if (url === "") throw new Error(`${file} has no current-context with a server`);
  if (nodeAt(user, "exec") ?? nodeAt(user, "auth-provider"))
    throw new Error(
      `${file} uses a credential plugin, which is not supported; use a token or a certificate`,
    );
  const resolvePath = (name: string) => name && resolve(dirname(file), name);
  // A kubeconfig gives each PEM either inline as base64, in `<name>-data`, or as a path.
  const readPemSettings = (key: string, node: YamlNode | undefined, name: string) => ({
    [`tls_config.${key}`]: atob(readString(node, `${name}-data`)),
    [`tls_config.${key}_file`]: resolvePath(readString(node, name)),
  });
  const http = {
    ...readPemSettings("ca", cluster, "certificate-authority"),
    ...readPemSettings("cert", user, "client-certificate"),
    ...readPemSettings("key", user, "client-key"),
    "tls_config.server_name": readString(cluster, "tls-server-name"),
    "tls_config.insecure_skip_verify": readString(cluster, "insecure-skip-tls-verify") === "true",
    proxy_url: readString(cluster, "proxy-url"),
    bearer_token: readString(user, "token"),
    bearer_token_file: resolvePath(readString(user, "tokenFile")),
    "basic_auth.username": readString(user, "username"),
    "basic_auth.password": readString(user, "password"),
  };
  return { url, http, namespace: readString(context, "namespace") || "default" };
}

function readString(node: YamlNode | undefined, key: string): string {
  const found = nodeAt(node, key);
  return found?.kind === "scalar" ? found.text : "";
}
