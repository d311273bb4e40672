/**
 * Authentication between cluster members. A shared secret (`cluster_auth`) signs the tokens sent
 * with calls to other members, and provides the keys that encrypt gossip. Calls without a token are
 * rejected only if the mode is "enforce".
 *
 * A single process that authenticates its users but has no cluster secret generates a random
 * secret, which closes its gRPC and gossip ports to all other processes. The ports open if a peer
 * is discovered later.
 */

import { readFile } from "node:fs/promises";
import type {
  EncryptionMode,
  EnvelopeSettings,
} from "../../../core/cluster/memberlist/envelope.ts";
import { Keyring } from "../../../core/cluster/memberlist/keyring.ts";
import { ClusterSecret, MEMBER_HEADER } from "../../../core/cluster/rpc/cluster-secret.ts";
import type { Config } from "../../../core/config/config.ts";
import { splitTargets } from "../../../core/config/targets.ts";
import { hasAuthentication, hasClusterSecret } from "../../../core/config/validate-auth.ts";
import { toHex } from "../../../core/lib/bytes/text.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { runtime } from "../../platform/runtime.ts";

export interface ClusterAuth {
  /** Returns the headers that authenticate an outgoing call to another member. */
  headers(): Record<string, string>;
  /** Whether the token of an incoming call proves that the caller is a member. */
  verify(token: string | null | undefined): boolean;
  /** Whether the gRPC port refuses calls without a valid token. */
  requiresToken(): boolean;
  /** The keys and the mode for encrypting gossip. Empty if the secret does not apply to gossip. */
  readonly gossip: Pick<EnvelopeSettings, "keyring" | "mode">;
  /**
   * Call when other members are discovered. If the gRPC and gossip ports were closed only because
   * the process appeared to run alone, this opens them and returns true.
   */
  openPortsToPeers(): boolean;
}

const NO_SECRET: ClusterAuth = {
  headers: () => ({}),
  verify: () => false,
  requiresToken: () => false,
  gossip: {},
  openPortsToPeers: () => false,
};

const authByConfig = new WeakMap<Config, Promise<ClusterAuth>>();

/**
 * Returns the ClusterAuth for a configuration. All listeners and clients must share one instance,
 * because its secret may be randomly generated.
 */
export function getClusterAuth(config: Config): Promise<ClusterAuth> {
  if (!authByConfig.has(config))
    authByConfig.set(
      config,
      withKeysInError("cluster_auth", () => createClusterAuth(config)),
    );
  return authByConfig.get(config)!;
}

async function createClusterAuth(config: Config): Promise<ClusterAuth> {
  const usesRandomSecret = closesPortsWhileAlone(config);
  if (!usesRandomSecret && !hasClusterSecret(config)) return NO_SECRET;
  // A random secret locks out all other processes, while this process can still call itself.
  const text = usesRandomSecret ? toHex(runtime.random.bytes(32)) : await readSecret(config);
  const secret = new ClusterSecret(text, runtime.clock);
  const keyring = await Keyring.fromKeys(secret.gossipKeys(), runtime.random);
  let mode = config.text("cluster_auth.mode") as EncryptionMode;
  // A random secret is not applied to a port that mutual TLS already protects.
  const coversGrpc = !(usesRandomSecret && hasGrpcMtls(config));
  const coversGossip = !(usesRandomSecret && hasGossipMtls(config));
  // Peers cannot know a random secret, so its tokens are dropped once the ports open.
  const usesTokens = () => !usesRandomSecret || mode === "enforce";
  return {
    headers: () => (usesTokens() ? { [MEMBER_HEADER]: secret.token() } : {}),
    verify: (token) => usesTokens() && secret.verify(token),
    requiresToken: () => coversGrpc && mode === "enforce",
    gossip: coversGossip ? { keyring, mode: () => mode } : {},
    openPortsToPeers: () => {
      if (!usesRandomSecret || mode !== "enforce") return false;
      // In this mode the process sends plaintext and accepts callers without the secret.
      mode = "accept";
      return true;
    },
  };
}

async function readSecret(config: Config): Promise<string> {
  const file = config.text("cluster_auth.secret_file");
  return file === "" ? config.text("cluster_auth.secret") : await readFile(file, "utf8");
}

/**
 * Whether the gRPC and gossip ports reject other processes until a peer appears in `join_members`,
 * Consul or etcd. This is the default for `-target=all` with authentication but without a cluster
 * secret.
 */
export function closesPortsWhileAlone(config: Config): boolean {
  return (
    hasAuthentication(config) &&
    !hasClusterSecret(config) &&
    config.text("cluster_auth.mode") !== "open" &&
    splitTargets(config.text("target")).includes("all")
  );
}

export function hasGrpcMtls(config: Config): boolean {
  return config.text("server.grpc_tls_config.client_auth_type").startsWith("Require");
}

export function hasGossipMtls(config: Config): boolean {
  return config.bool("memberlist.tls_enabled") && config.text("memberlist.tls_ca_path") !== "";
}
