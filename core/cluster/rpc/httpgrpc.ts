/**
 * HTTP requests and responses as protobuf. They carry queries between frontends and queriers, and
 * errors in status details.
 */
import { message, repeated } from "../../lib/bytes/proto-message.ts";
import { bytes, int, string } from "../../lib/bytes/proto-scalars.ts";

const HEADER = message({ key: [1, string], values: [2, repeated(string)] });

export const HTTP_REQUEST = message({
  method: [1, string],
  /** Path and query. */
  url: [2, string],
  headers: [3, repeated(HEADER)],
  body: [4, bytes],
});

export const HTTP_RESPONSE = message({
  code: [1, int],
  headers: [2, repeated(HEADER)],
  body: [3, bytes],
});
