/** How this process authenticates to other members, and what it requires of them. */
import { readFile } from "node:fs/promises";
import type {
  EncryptionMode,
  EnvelopeSettings,
} from "../../../core/cluster/memberlist/envelope.ts";
import { Keyring } from "../../../core/cluster/memberlist/keyring.ts";
import { ClusterSecret, MEMBER_HEADER } from "../../../core/cluster/rpc/cluster-secret.ts";
import type { Config } from "../../../core/config/config.ts";
import { hasAuthentication, hasClusterSecret } from "../../../core/config/validate-auth.ts";
import { toHex } from "../../../core/lib/bytes/text.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { runtime } from "../../platform/runtime.ts";

export interface ClusterAuth {
  /** For outgoing calls to other members. */
  headers(): Record<string, string>;
  verify(token: string | null | undefined): boolean;
  /** Whether the gRPC port refuses calls without a valid token. */
  requiresToken(): boolean;
  readonly gossip: Pick<EnvelopeSettings, "keyring" | "mode">;
  /** Opens the ports of a process that turns out not to be single. Returns whether that changed anything. */
  peersFound(): boolean;
}

const NO_SECRET: ClusterAuth = {
  headers: () => ({}),
  verify: () => false,
  requiresToken: () => false,
  gossip: {},
  peersFound: () => false,
};

const instances = new WeakMap<Config, Promise<ClusterAuth>>();

/** All listeners and clients of one configuration share an instance, because its secret may be random. */
export function clusterAuth(config: Config): Promise<ClusterAuth> {
  if (!instances.has(config))
    instances.set(
      config,
      withKeysInError("cluster_auth", () => load(config)),
    );
  return instances.get(config)!;
}

async function load(config: Config): Promise<ClusterAuth> {
  const isRandom = closedWhileSingle(config);
  if (!isRandom && !hasClusterSecret(config)) return NO_SECRET;
  // With a secret that nobody else knows, the process can still call itself.
  const text = isRandom ? toHex(runtime.random.bytes(32)) : await readSecret(config);
  const secret = new ClusterSecret(text, runtime.clock);
  const keyring = await Keyring.of(secret.gossipKeys(), runtime.random);
  let mode = config.text("cluster_auth.mode") as EncryptionMode;
  const coversGrpc = !(isRandom && hasGrpcMtls(config));
  const coversGossip = !(isRandom && hasGossipMtls(config));
  const usesTokens = () => !isRandom || mode === "enforce";
  return {
    headers: () => (usesTokens() ? { [MEMBER_HEADER]: secret.token() } : {}),
    verify: (token) => usesTokens() && secret.verify(token),
    requiresToken: () => coversGrpc && mode === "enforce",
    gossip: coversGossip ? { keyring, mode: () => mode } : {},
    peersFound: () => {
      if (!isRandom || mode !== "enforce") return false;
      mode = "accept";
      return true;
    },
  };
}

async function readSecret(config: Config): Promise<string> {
  const file = config.text("cluster_auth.secret_file");
  return file === "" ? config.text("cluster_auth.secret") : await readFile(file, "utf8");
}

/** Whether the member ports stay closed until `join_members`, Consul or etcd names another process. */
export function closedWhileSingle(config: Config): boolean {
  return (
    hasAuthentication(config) &&
    !hasClusterSecret(config) &&
    config.text("cluster_auth.mode") !== "open" &&
    config
      .text("target")
      .split(",")
      .some((name) => name.trim() === "all")
  );
}

export function hasGrpcMtls(config: Config): boolean {
  return config.text("server.grpc_tls_config.client_auth_type").startsWith("Require");
}

export function hasGossipMtls(config: Config): boolean {
  return config.bool("memberlist.tls_enabled") && config.text("memberlist.tls_ca_path") !== "";
}
