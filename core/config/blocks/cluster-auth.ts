/**
 * Declares the settings of `cluster_auth`: a shared secret by which the processes of a cluster
 * authenticate each other on gRPC and gossip, without certificates.
 */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const CLUSTER_AUTH: readonly KeyDefinition[] = [
  setting("secret", "secret", {
    flag: "cluster-auth.secret",
    description: "The secret that all members share, at least 20 characters",
  }),
  setting("secret_file", "string", {
    flag: "cluster-auth.secret-file",
    description:
      "File with the secret on its first line, read at startup. Secrets on further lines are also accepted, which allows rotation",
  }),
  setting("mode", "string", {
    default: "enforce",
    flag: "cluster-auth.mode",
    description:
      "`enforce` rejects callers without the secret. To add a secret to a running cluster, do rolling restarts with `accept`, then `send`, then `enforce`. `open` uses no secret, and keeps the cluster ports open even for a single process",
  }),
];
