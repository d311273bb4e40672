/** `cluster_auth`: how members authenticate each other on gRPC and gossip without certificates. */
import type { KeyDefinition } from "../key-definition.ts";

export const CLUSTER_AUTH: readonly KeyDefinition[] = [
  [
    "secret",
    "secret",
    "",
    "cluster-auth.secret",
    { ours: "the secret that all members share, at least 20 characters" },
  ],
  [
    "secret_file",
    "string",
    "",
    "cluster-auth.secret-file",
    {
      ours: "a file with the secret, read at start; further lines are also accepted, for rotation",
    },
  ],
  [
    "mode",
    "string",
    "enforce",
    "cluster-auth.mode",
    {
      ours: "`enforce` refuses callers without the secret; a running cluster gets there by rolling restarts with `accept`, then `send`; `open` uses no secret and keeps the ports of a single process open",
    },
  ],
];
