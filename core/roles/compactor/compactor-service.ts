/** What queriers and frontends ask of the compactor: pending deletes, and whether answers from before are void. */
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { answering } from "../../rpc/call.ts";
import { COMPACTOR } from "../../rpc/methods.ts";
import { tenantOfCall } from "../caller.ts";

/** Without requests, where retention is off, nothing is pending. */
export function serveCompactor(requests: DeleteRequests | undefined): RpcHandlers {
  return {
    ...answering(COMPACTOR.deletes, async (_, call) => {
      const found = (await requests?.list(tenantOfCall(call))) ?? [];
      const deleteRequests = found
        .filter(({ status }) => status === "received")
        .map(({ id, startMs, endMs, query, status, createdMs, tenant }) => ({
          ...{ requestID: id, startTime: startMs, endTime: endMs, query, status },
          ...{ createdAt: createdMs, userID: tenant },
        }));
      return { deleteRequests };
    }),
    ...answering(COMPACTOR.cacheGenerations, async (_, call) => ({
      resultsCacheGen: (await requests?.generation(tenantOfCall(call))) ?? "",
    })),
  };
}
