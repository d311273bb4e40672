/**
 * Declares the settings of `cluster_auth`: a shared secret by which the processes of a cluster
 * authenticate each other on gRPC and gossip, without certificates.
 */
import { type KeyDefinition, withFlagPrefix } from "../key-definition.ts";

const flagged = withFlagPrefix("cluster-auth.");

export const CLUSTER_AUTH: readonly KeyDefinition[] = [
  flagged("secret", "secret", {
    description: "The secret that all members share, at least 20 characters",
  }),
  flagged("secret_file", "string", {
    description:
      "File with the secret on its first line, read at startup. Secrets on further lines are also accepted, which allows rotation",
  }),
  flagged("mode", "string", {
    default: "enforce",
    description:
      "`enforce` rejects callers without the secret. To add a secret to a running cluster, do rolling restarts with `accept`, then `send`, then `enforce`. `open` uses no secret, and keeps the cluster ports open even for a single process",
  }),
];
