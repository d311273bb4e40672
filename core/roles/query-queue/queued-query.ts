/** A query while it waits in a scheduler, and as a querier is sent it. */
import { printGoDuration } from "../../golang/duration.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import type { FRONTEND_TO_SCHEDULER, SCHEDULER_TO_QUERIER } from "../../rpc/queue.ts";

export type FromFrontend = MessageOf<typeof FRONTEND_TO_SCHEDULER>;

export interface Queued {
  readonly message: FromFrontend;
  readonly frontend: string;
  readonly queuedMs: number;
  /** Aborted when the frontend does not want it any more. */
  readonly cancelled: AbortController;
}

const QUEUE_TIME = "X-Query-Queue-Time";

/** What the frontend sent, with how long it has waited. */
export function forQuerier(
  { message, frontend }: Queued,
  waitedMs: number,
): DraftOf<typeof SCHEDULER_TO_QUERIER> {
  const time = printGoDuration(BigInt(Math.round(Math.max(0, waitedMs) * 1e6)));
  const { queryID, userID, statsEnabled, httpRequest, queryRequest } = message;
  return {
    ...{ queryID, userID, statsEnabled, frontendAddress: frontend },
    ...(httpRequest !== undefined && {
      httpRequest: {
        ...httpRequest,
        headers: [...httpRequest.headers, { key: QUEUE_TIME, values: [time] }],
      },
    }),
    ...(queryRequest !== undefined && {
      queryRequest: {
        ...queryRequest,
        metadata: { ...queryRequest.metadata, [QUEUE_TIME]: time },
      },
    }),
  };
}
