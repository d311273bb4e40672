/** What queriers and frontends ask of the compactor: pending deletes, and whether answers from before are void. */

import { handleUnary } from "../../../cluster/rpc/call.ts";
import { tenantOfCall } from "../../../cluster/rpc/caller.ts";
import { COMPACTOR } from "../../../cluster/rpc/methods.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { DeleteRequests } from "../../../ports/delete-requests.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";

/** Without requests, where retention is off, nothing is pending. `isActive` selects those that queries must apply. */
export function serveCompactor(
  requests: DeleteRequests | undefined,
  isActive = ({ status }: DeleteRequest) => status === "received",
): RpcHandlers {
  return {
    ...handleUnary(COMPACTOR.deletes, async (_, call) => {
      const found = (await requests?.list(tenantOfCall(call))) ?? [];
      return { deleteRequests: found.filter(isActive).map(deleteMessage) };
    }),
    ...handleUnary(COMPACTOR.cacheGenerations, async (_, call) => ({
      resultsCacheGen: (await requests?.generation(tenantOfCall(call))) ?? "",
    })),
  };
}

export function deleteMessage(request: DeleteRequest) {
  const { id: requestID, tenant: userID, query, status } = request;
  const { startMs: startTime, endMs: endTime, createdMs: createdAt } = request;
  return { requestID, userID, query, status, startTime, endTime, createdAt };
}

type DeleteMessage = Omit<ReturnType<typeof deleteMessage>, "userID" | "status">;

export function pendingDelete(message: DeleteMessage, part: number, tenant: Tenant): DeleteRequest {
  const { requestID: id, query, startTime: startMs, endTime: endMs, createdAt } = message;
  return { tenant, id, part, query, startMs, endMs, createdMs: createdAt, status: "received" };
}
