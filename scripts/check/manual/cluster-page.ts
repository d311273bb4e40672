/** Adapts docs/deploy/cluster.md to a test. The scenario `growth` runs the same page under load. */
import type { PageSetup } from "./run-page.ts";

export const CLUSTER_PAGE = {
  // A port is replaced by a free one only where the script names it.
  before: `mkdir -p buckets/logs
export LOKITS_INGESTER_MIN_READY_DURATION=0s LOKITS_MEMBERLIST_BIND_PORT=7946 LOKITS_SERVER_GRPC_LISTEN_PORT=9095`,
  edit: (script) => script.replace(/(?<=--join )\S+/, (hosts) => hosts.replace(/,|$/g, ":7946$&")),
  // The page's wait of 15 seconds is longer than gossip takes to spread.
  at: {
    "lokits doctor":
      "until [ $(curl -s -H 'Accept: application/json' $LOKI_ADDR/ring | grep -o ACTIVE | wc -l) = 3 ]; do sleep 0.3; done",
  },
} satisfies PageSetup;
