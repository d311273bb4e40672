/**
 * The compactor's protobuf messages. They carry pending delete requests, and the cache generation,
 * a value that changes to invalidate cached query results. Each field is `[field number, type]`.
 */
import { message, repeated } from "../../lib/bytes/proto-message.ts";
import { bool, int, nanoseconds, string } from "../../lib/bytes/proto-scalars.ts";

export const DELETE_REQUESTS_REQUEST = message({
  forQuerytimeFiltering: [1, bool],
  startTime: [2, nanoseconds],
  endTime: [3, nanoseconds],
});

/** Times are Unix milliseconds. */
export const DELETE_REQUESTS_RESPONSE = message({
  deleteRequests: [
    1,
    repeated(
      message({
        requestID: [1, string],
        startTime: [2, int],
        endTime: [3, int],
        query: [4, string],
        status: [5, string],
        createdAt: [6, int],
        userID: [7, string],
      }),
    ),
  ],
});

export const CACHE_GEN_NUMBERS_RESPONSE = message({ resultsCacheGen: [1, string] });

/** An ingester's reply when the compactor asks it to flush the data that delete requests cover. */
export const FLUSH_FOR_DELETES_RESPONSE = message({ flushed: [1, bool] });
