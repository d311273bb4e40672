/** `httpgrpc.HTTP/Handle`: a request of HTTP that comes as a call, as rulers ask frontends. */

import { handleUnary } from "../../cluster/rpc/call.ts";
import { HTTP } from "../../cluster/rpc/methods.ts";
import { httpFailure } from "../../cluster/rpc/status.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { RpcHandlers, ServerCallContext } from "../../ports/rpc.ts";
import { messageOfResponse, requestOf } from "../../query/frontend/http-messages.ts";

/** An answer of 5xx is a failed call, as with Loki's servers. */
export function httpCalls(
  fetch: (request: Request, call: ServerCallContext) => Response | Promise<Response>,
): RpcHandlers {
  return handleUnary(HTTP.handle, async (request, call) => {
    const answer = await messageOfResponse(await fetch(requestOf(request, call.signal), call));
    if (answer.code >= 500) throw httpFailure(answer.code, fromUtf8(answer.body));
    return answer;
  });
}
