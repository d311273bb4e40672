/** `cluster_auth`: how members authenticate each other on gRPC and gossip without certificates. */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const CLUSTER_AUTH: readonly KeyDefinition[] = [
  setting("secret", "secret", "", "cluster-auth.secret", {
    description: "The secret that all members share, at least 20 characters",
    lokitsOnly: true,
  }),
  setting("secret_file", "string", "", "cluster-auth.secret-file", {
    description:
      "A file with the secret, read at start; further lines are also accepted, for rotation",
    lokitsOnly: true,
  }),
  setting("mode", "string", "enforce", "cluster-auth.mode", {
    description:
      "`enforce` refuses callers without the secret; a running cluster gets there by rolling restarts with `accept`, then `send`; `open` uses no secret and keeps the ports of a single process open",
    lokitsOnly: true,
  }),
];
