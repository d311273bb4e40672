/** The two ways to ask a compactor, Loki's or ours: by gRPC, and by the routes that users have too. */
import type { Fetch } from "../../frontend/http-messages.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { ask } from "../../rpc/call.ts";
import { COMPACTOR } from "../../rpc/methods.ts";
import { asTenant } from "../caller.ts";

export type PendingDelete = Pick<DeleteRequest, "id" | "query" | "startMs" | "endMs" | "createdMs">;

export interface CompactorWay {
  deletes(tenant: Tenant): Promise<readonly PendingDelete[]>;
  generation(tenant: Tenant): Promise<string>;
}

const CALL_MS = 5000;

export function compactorByRpc(peer: RpcPeer): CompactorWay {
  const as = (tenant: Tenant) => asTenant(tenant, { timeoutMs: CALL_MS });
  return {
    deletes: async (tenant) => {
      const answer = await ask(
        peer,
        COMPACTOR.deletes,
        { forQuerytimeFiltering: true },
        as(tenant),
      );
      return answer.deleteRequests.map(({ requestID: id, query, ...times }) => {
        const { startTime: startMs, endTime: endMs, createdAt: createdMs } = times;
        return { id, query, startMs, endMs, createdMs };
      });
    },
    generation: async (tenant) =>
      (await ask(peer, COMPACTOR.cacheGenerations, {}, as(tenant))).resultsCacheGen,
  };
}

/** Times are Unix seconds. */
type Listed = Readonly<
  Record<"request_id" | "query", string> & Record<"start_time" | "end_time" | "created_at", number>
>;

/** `address` is such as `http://compactor:3100`. */
export function compactorByHttp(address: string, fetch: Fetch): CompactorWay {
  const base = (address.includes("://") ? address : `http://${address}`).replace(/\/$/, "");
  const get = async (path: string, tenant: Tenant): Promise<unknown> => {
    const manner = { headers: { "X-Scope-OrgID": tenant }, signal: AbortSignal.timeout(CALL_MS) };
    const answer = await fetch(new Request(`${base}/loki/api/v1/${path}`, manner));
    const text = await answer.text();
    if (answer.ok) return JSON.parse(text);
    if (text.startsWith("deletion is not available")) return undefined;
    throw new Unavailable(`the compactor answers ${answer.status}: ${text.slice(0, 200).trim()}`);
  };
  return {
    deletes: async (tenant) => {
      const all = ((await get("delete?for_querytime_filtering=true", tenant)) ?? []) as Listed[];
      const ms = (seconds: number) => Math.round(seconds * 1000);
      return all.map(({ request_id: id, query, ...times }) => {
        const [startMs, endMs] = [ms(times.start_time), ms(times.end_time)];
        return { id, query, startMs, endMs, createdMs: ms(times.created_at) };
      });
    },
    generation: async (tenant) => `${(await get("cache/generation_numbers", tenant)) ?? ""}`,
  };
}
