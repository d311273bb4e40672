/**
 * The protobuf messages that carry queries from frontends to queriers and their results back,
 * through a scheduler or directly. Each field is `[field number, type]`.
 */

import { message, repeated } from "../../lib/bytes/proto-message.ts";
import { bool, string, uint, uint64 } from "../../lib/bytes/proto-scalars.ts";
import { HTTP_REQUEST, HTTP_RESPONSE } from "./httpgrpc.ts";
import { TYPED_REQUEST, TYPED_RESPONSE } from "./query-range.ts";
import { QUERIER_STATS } from "./stats.ts";

export const FRONTEND_TO_SCHEDULER_TYPE = { init: 0, enqueue: 1, cancel: 2 } as const;

export const FRONTEND_TO_SCHEDULER = message({
  type: [1, uint],
  frontendAddress: [2, string],
  queryID: [3, uint64],
  userID: [4, string],
  httpRequest: [5, HTTP_REQUEST],
  statsEnabled: [6, bool],
  queuePath: [7, repeated(string)],
  queryRequest: [8, TYPED_REQUEST],
});

export const SCHEDULER_STATUS = { ok: 0, tooManyRequests: 1, error: 2, shuttingDown: 3 } as const;

export const SCHEDULER_TO_FRONTEND = message({ status: [1, uint], error: [2, string] });

/** A querier first sends its ID, then an empty message whenever it is ready for the next query. */
export const QUERIER_TO_SCHEDULER = message({ querierID: [1, string] });

export const SCHEDULER_TO_QUERIER = message({
  queryID: [1, uint64],
  httpRequest: [2, HTTP_REQUEST],
  frontendAddress: [3, string],
  userID: [4, string],
  statsEnabled: [5, bool],
  queryRequest: [8, TYPED_REQUEST],
});

export const QUERY_RESULT = message({
  queryID: [1, uint64],
  httpResponse: [2, HTTP_RESPONSE],
  stats: [3, QUERIER_STATS],
  queryResponse: [4, TYPED_RESPONSE],
});

/**
 * Announces that a querier is shutting down. Loki calls the field `querierID` for schedulers and
 * `clientID` for frontends, but the encoding is the same.
 */
export const SHUTDOWN_NOTICE = message({ id: [1, string] });

export const FRONTEND_TO_QUERIER_TYPE = { request: 0, id: 1 } as const;

export const FRONTEND_TO_QUERIER = message({
  httpRequest: [1, HTTP_REQUEST],
  type: [2, uint],
  statsEnabled: [3, bool],
});

export const QUERIER_TO_FRONTEND = message({
  httpResponse: [1, HTTP_RESPONSE],
  clientID: [2, string],
  stats: [3, QUERIER_STATS],
});
