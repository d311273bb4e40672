/**
 * Authentication between cluster members. A shared secret (`cluster_auth`) signs the tokens sent
 * with calls to other members, and provides the keys that encrypt gossip. Calls without a token are
 * rejected only if the mode is "enforce".
 *
 * A single process that restricts its readers but has no cluster secret generates a random secret,
 * which closes its gRPC and gossip ports to all other processes.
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
import { withKeysInError } from "../../platform/error-keys.ts";
import { runtime } from "../../platform/runtime.ts";
import { isOwnerOnly } from "./owner-only.ts";

export interface ClusterAuth {
  /** Returns the headers that authenticate an outgoing call to another member. */
  headers(): Record<string, string>;
  /** Whether the token of an incoming call proves that the caller is a member. */
  verify(token: string | null | undefined): boolean;
  /** Whether the gRPC port refuses calls without a valid token. */
  requiresToken(): boolean;
  /** The keys and the mode for encrypting gossip. Empty if the secret does not apply to gossip. */
  readonly gossip: Pick<EnvelopeSettings, "keyring" | "mode">;
}

const NO_SECRET: ClusterAuth = {
  headers: () => ({}),
  verify: () => false,
  requiresToken: () => false,
  gossip: {},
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
  const text = usesRandomSecret ? runtime.random.bytes(32).toHex() : await readSecret(config);
  const secret = new ClusterSecret(text, runtime.clock);
  const keyring = await Keyring.fromKeys(secret.gossipKeys(), runtime.random);
  const mode = config.text("cluster_auth.mode") as EncryptionMode;
  // A random secret is not applied to a port that mutual TLS already protects.
  const coversGrpc = !(usesRandomSecret && hasGrpcMtls(config));
  const coversGossip = !(usesRandomSecret && hasGossipMtls(config));
  return {
    headers: () => ({ [MEMBER_HEADER]: secret.token() }),
    verify: (token) => secret.verify(token),
    requiresToken: () => coversGrpc && mode === "enforce",
    gossip: coversGossip ? { keyring, mode: () => mode } : {},
  };
}

async function readSecret(config: Config): Promise<string> {
  const file = config.text("cluster_auth.secret_file");
  return file === "" ? config.text("cluster_auth.secret") : await readFile(file, "utf8");
}

/** Whether the gRPC and gossip ports of `-target=all` reject all other processes. */
export function closesPortsWhileAlone(config: Config): boolean {
  return lacksClusterSecret(config) && splitTargets(config.text("target")).includes("all");
}

/** Whether the HTTP port restricts readers, while `cluster_auth` says nothing about the others. */
export function lacksClusterSecret(config: Config): boolean {
  return (
    (hasAuthentication(config) || isOwnerOnly(config)) &&
    !hasClusterSecret(config) &&
    config.text("cluster_auth.mode") !== "open"
  );
}

export function hasGrpcMtls(config: Config): boolean {
  return config.text("server.grpc_tls_config.client_auth_type").startsWith("Require");
}

export function hasGossipMtls(config: Config): boolean {
  return config.bool("memberlist.tls_enabled") && config.text("memberlist.tls_ca_path") !== "";
}
