/** Adapts docs/deploy/cluster.md to a test. The scenario `growth` runs the same page under load. */
import type { PageSetup } from "./run-page.ts";

export const CLUSTER_PAGE = {
  // A port is replaced by a free one only where the script names it.
  before: `mkdir -p buckets/logs
export LOKITS_INGESTER_MIN_READY_DURATION=0s LOKITS_MEMBERLIST_BIND_PORT=7946 LOKITS_SERVER_GRPC_LISTEN_PORT=9095`,
  edit: (script) => script.replace(/(?<=--join )\S+/, (hosts) => hosts.replace(/,|$/g, ":7946$&")),
  at: { "lokits doctor": waitForRing("127.0.0.1 127.0.0.2 127.0.0.3") },
} satisfies PageSetup;

/**
 * Returns a script that replaces the 15 seconds before `/ready`, in which gossip reaches `hosts` and
 * the ingesters store each other's earlier lines.
 */
export function waitForRing(hosts: string): string {
  return `for host in ${hosts}; do
  until [ $(curl -s -H 'Accept: application/json' http://$host:3100/ring | grep -o ACTIVE | wc -l) = 3 ]; do sleep 0.3; done
done
while compgen -G 'data-*/wal/replica-incomplete'; do sleep 0.3; done`;
}
