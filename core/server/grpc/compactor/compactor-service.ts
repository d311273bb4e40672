/**
 * The compactor's gRPC service. It gives other processes a tenant's pending delete requests and its
 * cache generation, a value that changes with those requests and so invalidates cached query
 * results.
 */

import { handleUnary } from "../../../cluster/rpc/call.ts";
import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import { COMPACTOR } from "../../../cluster/rpc/methods.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { DeleteRequests } from "../../../ports/delete-requests.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";

/**
 * Returns the gRPC handlers. `requests` is the delete request store, or undefined when retention is
 * off. `isActive` selects the requests that queries must apply.
 */
export function serveCompactor(
  requests: DeleteRequests | undefined,
  isActive = ({ status }: DeleteRequest) => status === "received",
): RpcHandlers {
  return {
    ...handleUnary(COMPACTOR.deletes, async (_, call) => {
      const found = (await requests?.list(getCallTenant(call))) ?? [];
      return { deleteRequests: found.filter(isActive).map(toDeleteMessage) };
    }),
    ...handleUnary(COMPACTOR.cacheGenerations, async (_, call) => ({
      resultsCacheGen: (await requests?.generation(getCallTenant(call))) ?? "",
    })),
  };
}

export function toDeleteMessage(request: DeleteRequest) {
  const { id: requestID, tenant: userID, query, status } = request;
  const { startMs: startTime, endMs: endTime, createdMs: createdAt } = request;
  return { requestID, userID, query, status, startTime, endTime, createdAt };
}

type DeleteMessage = Omit<ReturnType<typeof toDeleteMessage>, "userID" | "status">;

/**
 * Converts a gRPC message to a pending request. A long request is split into parts with the same
 * ID, which `part` tells apart.
 */
export function fromDeleteMessage(
  message: DeleteMessage,
  part: number,
  tenant: Tenant,
): DeleteRequest {
  const { requestID: id, query, startTime: startMs, endTime: endMs, createdAt } = message;
  return { tenant, id, part, query, startMs, endMs, createdMs: createdAt, status: "received" };
}
