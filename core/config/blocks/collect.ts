/** Declares the settings of the collector, a lokits extension that runs the agent in the server. */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const COLLECT: readonly KeyDefinition[] = [
  setting("sources", "strings", {
    flag: "collect",
    description:
      "Logs of this host to collect: docker, docker:ADDRESS, journal, journal:DIRECTORY or a glob",
  }),
  setting("tenant", "string", {
    flag: "collect.tenant",
    description: "Tenant of the collected logs; required with auth_enabled",
  }),
];
