/** Collects what the members of a cluster must have in common, for `lokits doctor` to compare. */

import { callUnary, handleUnary } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { MEMBER } from "../../cluster/rpc/methods.ts";
import { isUnimplemented } from "../../cluster/rpc/status.ts";
import { printPromDuration } from "../../lib/go/duration.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { IDENTITY_PREFIX } from "../../storage/store/identity.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";
import type { MemberFacts } from "../http/services.ts";
import type { RoleContext } from "./context.ts";
import type { ClusterAccess } from "./rings.ts";
import type { RulerRole } from "./ruler.ts";

const CALL_TIMEOUT_MS = 20_000;

export function serveMemberFacts(
  { config, roles, schema }: RoleContext,
  buckets: Buckets,
  ruler: RulerRole | undefined,
): RpcHandlers {
  return handleUnary(MEMBER.describe, async () => {
    const periods = schema.map(
      ({ fromMs, store, schema, indexPrefix }) =>
        `${new Date(fromMs).toISOString().slice(0, 10)} ${store} ${schema} ${indexPrefix}`,
    );
    const ids = await listKeys(buckets.all.at(-1)!.objects, IDENTITY_PREFIX);
    const retention = config.value("limits_config.retention_period") as bigint;
    const facts = {
      replication_factor: `${config.number("ingester.lifecycler.ring.replication_factor")}`,
      schema: periods.join("; "),
      store: ids[0]?.slice(IDENTITY_PREFIX.length) ?? "no ID",
      ...(roles.includes("compactor") && {
        retention: config.bool("compactor.retention_enabled")
          ? printPromDuration(retention)
          : "off",
      }),
      ...(ruler && { rules: await (await ruler.load()).summarizeRules() }),
    };
    return { facts: Object.entries(facts).map(([name, value]) => ({ name, value })) };
  });
}

/** Asks every live ingester and ruler. One that does not answer gets an error instead of facts. */
export async function collectMemberFacts({ rings, peers }: ClusterAccess): Promise<MemberFacts[]> {
  const members = [rings.ring("ruler"), rings.ring("ingester")].flatMap((ring) =>
    ring.healthy("write"),
  );
  const ids = new Map(members.map(({ address, id }) => [address, id]));
  const options = asTenant(SINGLE_TENANT, { timeoutMs: CALL_TIMEOUT_MS });
  return await Promise.all(
    [...ids].sort().map(async ([address, id]) => {
      try {
        const peer = peers.getPeer(address, id);
        return { address, ...(await callUnary(peer, MEMBER.describe, {}, options)) };
      } catch (error) {
        // Loki lacks this call, but it is up.
        const isDown = !isUnimplemented(error);
        return { address, facts: [], error: (error as Error).message, isDown };
      }
    }),
  );
}
