/** The clusters that rollout.ts operates: that of our Helm chart, and the roles of Loki's. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, parseAllDocuments } from "yaml";
import {
  type ClusterLayout,
  memberSettings,
  mergeSettings,
  type Settings,
} from "../../../cmd/testing/member-settings.ts";
import { expectOk } from "../../harness/api.ts";
import type { Testbed } from "../../harness/testbed.ts";
import { startMemcached } from "../../integration/daemon.ts";
import { freePorts } from "../../integration/free-port.ts";
import { runHelm } from "../../integration/helm.ts";
import type { TEST_KEYS } from "../../integration/s3-service.ts";
import { referenceSettings } from "./topology.ts";

export interface Deployment {
  readonly members: readonly string[];
  /** The members that hold lines have this name, with a number. */
  readonly replicaName: string;
  /** The names of the members that take each kind of request, in order of preference. */
  readonly services: Readonly<Record<"write" | "read", readonly string[]>>;
  readonly headers?: Readonly<Record<"write" | "read" | "admin", Record<string, string>>>;
  /** Returns the generator of members' settings for a checkout. */
  configure(checkout: string): typeof memberSettings;
  /** What an operator must do before removing a replica for good. */
  retire?(url: string): Promise<unknown>;
  /** Empties the caches that outlive the members. */
  dropCaches?(): Promise<void>;
}

const CREDENTIALS = ["write-token", "read-token", "admin-token", "metrics-token", "cluster-secret"];
const PROBE_PORT_OFFSET = 3;

export async function prepareChart(testbed: Testbed): Promise<Deployment> {
  return createChart(testbed.folder, await testbed.startMinio());
}

/** Only paths, names, addresses and the bucket's keys differ from the chart's configuration. */
export function createChart(
  folder: string,
  { endpoint, keys }: { endpoint: string; keys: typeof TEST_KEYS },
): Deployment {
  for (const name of CREDENTIALS) writeFileSync(join(folder, name), name.repeat(4));
  const authorize = (token: string) => ({ Authorization: `Bearer ${token.repeat(4)}` });
  const s3 = { access_key_id: keys.accessKeyId, secret_access_key: keys.secretAccessKey };
  return {
    members: ["lokits-0", "lokits-1", "lokits-2"],
    replicaName: "lokits",
    services: { write: ["lokits"], read: ["lokits"] },
    headers: {
      write: authorize("write-token"),
      read: authorize("read-token"),
      admin: authorize("admin-token"),
    },
    configure(checkout) {
      const text = renderChart(checkout, folder, endpoint).replaceAll(
        "/etc/lokits/credentials",
        folder,
      );
      return (name, layout) => {
        const { host, port } = layout.getAddress(name);
        return mergeSettings(parse(text.replaceAll("/var/loki", join(folder, name))), {
          server: {
            http_listen_address: host,
            http_listen_port: port,
            grpc_listen_address: host,
            grpc_listen_port: port + 1,
          },
          internal_server: {
            http_listen_address: host,
            http_listen_port: port + PROBE_PORT_OFFSET,
          },
          common: { instance_addr: host, ring: { instance_id: name }, storage: { s3 } },
          ingester: { lifecycler: { id: name } },
          memberlist: gossipSettings(name, layout),
        });
      };
    },
  };
}

export async function prepareRoles(testbed: Testbed): Promise<Deployment> {
  const minio = await testbed.startMinio();
  const memcachedAddress = `127.0.0.1:${await freePorts(1)}`;
  let memcached = await startMemcached(memcachedAddress);
  testbed.defer(() => memcached.stop());
  const { base, settings } = referenceSettings(testbed.folder, minio, memcached);
  return {
    members: [
      "ingester-0",
      "ingester-1",
      "ingester-2",
      "distributor-0",
      "distributor-1",
      "querier-0",
      "querier-1",
      "query-frontend",
      "compactor",
    ],
    replicaName: "ingester",
    services: { write: ["distributor"], read: ["query-frontend", "querier"] },
    configure: () => (name, layout) => {
      // Restore the default, which test clusters turn off.
      const ingester = { lifecycler: { min_ready_duration: "15s" } };
      const memberlist = gossipSettings(name, layout);
      return [base, memberSettings(name, layout), settings, { ingester, memberlist }].reduce(
        mergeSettings,
      );
    },
    retire: (url) => expectOk(fetch(`${url}/ingester/prepare_shutdown`, { method: "POST" })),
    async dropCaches() {
      await memcached.stop();
      memcached = await startMemcached(memcachedAddress);
    },
  };
}

/** Returns the server's configuration file in cluster mode. */
function renderChart(checkout: string, home: string, endpoint: string): string {
  const manifests = runHelm(home, ["template", "lokits", join(checkout, "docs/chart")], {
    mode: "cluster",
    image: { repository: "lokits" },
    retention: "30d",
    s3: { bucket: "logs", region: "us-east-1", endpoint },
  });
  for (const document of parseAllDocuments(manifests)) {
    const file = document.getIn(["stringData", "lokits.yaml"]);
    if (typeof file === "string") return file;
  }
  throw new Error("the chart renders no lokits.yaml");
}

/** A member joins all others, as it would through a headless Service. */
export function gossipSettings(name: string, layout: ClusterLayout): Settings {
  return {
    ...(memberSettings(name, layout)["memberlist"] as Settings),
    node_name: name,
    join_members: layout.roles
      .map(layout.getAddress)
      .map(({ host, port }) => `${host}:${port + 2}`),
  };
}
