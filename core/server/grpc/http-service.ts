/**
 * Serves HTTP requests that arrive in gRPC calls (`httpgrpc.HTTP/Handle`). Rulers send their
 * queries to a frontend this way.
 */

import { handleUnary } from "../../cluster/rpc/call.ts";
import { HTTP } from "../../cluster/rpc/methods.ts";
import { httpFailure } from "../../cluster/rpc/status.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { RpcHandlers, ServerCallContext } from "../../ports/rpc.ts";
import { toFetchRequest, toResponseMessage } from "../../query/frontend/http-messages.ts";

/** As in Loki, a 5xx response fails the call. */
export function serveHttpOverGrpc(
  fetch: (request: Request, call: ServerCallContext) => Response | Promise<Response>,
): RpcHandlers {
  return handleUnary(HTTP.handle, async (request, call) => {
    const response = await toResponseMessage(
      await fetch(toFetchRequest(request, call.signal), call),
    );
    if (response.code >= 500) throw httpFailure(response.code, fromUtf8(response.body));
    return response;
  });
}
