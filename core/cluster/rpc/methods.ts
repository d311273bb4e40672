/** The gRPC methods between Loki's roles, with their paths and message types. */

import { type MessageCodec, message } from "../../lib/bytes/proto-message.ts";
import { string, uint } from "../../lib/bytes/proto-scalars.ts";
import {
  CACHE_GEN_NUMBERS_RESPONSE,
  DELETE_REQUESTS_REQUEST,
  DELETE_REQUESTS_RESPONSE,
  FLUSH_FOR_DELETES_RESPONSE,
} from "./compactor.ts";
import { HTTP_REQUEST, HTTP_RESPONSE } from "./httpgrpc.ts";
import * as index from "./index-gateway.ts";
import * as logs from "./logproto.ts";
import { PATTERNS, PATTERNS_REQUEST, STREAM_PATTERNS } from "./query-range.ts";
import {
  JOIN_REQUEST,
  JOIN_RESPONSE,
  MEMBER_FACTS,
  QUORUM_STATE,
  REPLICA_STATUS,
  RETIRE_REQUEST,
  STORE_LINES_REQUEST,
  STORED_CHUNKS_REQUEST,
  STORED_CHUNKS_RESPONSE,
} from "./replica.ts";
import { RULES_REQUEST, RULES_RESPONSE } from "./ruler.ts";
import * as queue from "./scheduler.ts";
import { SHARE_REQUEST, SHARE_RESPONSE } from "./share.ts";
import { SNAPSHOT_REQUEST, SNAPSHOT_RESPONSE } from "./snapshot.ts";

/** `Req` and `Res` are the decoded types; `ReqInit` and `ResInit` are what the encoders accept. */
export interface Method<Req, ReqInit, Res, ResInit> {
  readonly path: string;
  readonly request: MessageCodec<Req, ReqInit>;
  /** The codec of the response message. */
  readonly response: MessageCodec<Res, ResInit>;
}

function method<Req, ReqInit, Res, ResInit>(
  path: string,
  request: MessageCodec<Req, ReqInit>,
  response: MessageCodec<Res, ResInit>,
): Method<Req, ReqInit, Res, ResInit> {
  return { path, request, response };
}

const { EMPTY } = logs;

/**
 * The standard gRPC health check. An empty `service` asks about the whole process, and a response
 * status of 1 means SERVING.
 */
const HEALTH_REQUEST = message({ service: [1, string] });
const HEALTH_RESPONSE = message({ status: [1, uint] });

export const HEALTH = {
  check: method("/grpc.health.v1.Health/Check", HEALTH_REQUEST, HEALTH_RESPONSE),
};

export const PUSHER = { push: method("/logproto.Pusher/Push", logs.PUSH_REQUEST, EMPTY) };
/** The same call between lokits members. core/ingest/codec/forwarded-push.ts describes its request. */
export const FORWARD_PATH = "/lokits.Ingester/Forward";

export const STREAM_DATA = {
  rates: method("/logproto.StreamData/GetStreamRates", EMPTY, logs.STREAM_RATES_RESPONSE),
};

const querierService = "/logproto.Querier";

/** `query`, `samples` and `tail` are server-streaming. */
export const QUERIER = {
  query: method(`${querierService}/Query`, logs.QUERY_REQUEST, logs.QUERY_RESPONSE),
  samples: method(
    `${querierService}/QuerySample`,
    logs.SAMPLE_QUERY_REQUEST,
    logs.SAMPLE_QUERY_RESPONSE,
  ),
  tail: method(`${querierService}/Tail`, logs.TAIL_REQUEST, logs.TAIL_RESPONSE),
  label: method(`${querierService}/Label`, logs.LABEL_REQUEST, logs.LABEL_RESPONSE),
  series: method(`${querierService}/Series`, logs.SERIES_REQUEST, logs.SERIES_RESPONSE),
  tailersCount: method(`${querierService}/TailersCount`, EMPTY, logs.TAILERS_COUNT_RESPONSE),
  chunkIds: method(
    `${querierService}/GetChunkIDs`,
    logs.CHUNK_IDS_REQUEST,
    logs.CHUNK_IDS_RESPONSE,
  ),
  stats: method(`${querierService}/GetStats`, logs.INDEX_STATS_REQUEST, logs.INDEX_STATS_RESPONSE),
  volume: method(`${querierService}/GetVolume`, logs.VOLUME_REQUEST, logs.VOLUME_RESPONSE),
  detectedLabels: method(
    `${querierService}/GetDetectedLabels`,
    logs.DETECTED_LABELS_REQUEST,
    logs.LABEL_TO_VALUES_RESPONSE,
  ),
};

/** A bidirectional stream. Loki's ingesters do not implement it. */
export const SNAPSHOT = method("/lokits.Ingester/Read", SNAPSHOT_REQUEST, SNAPSHOT_RESPONSE);

/** A bidirectional stream between queriers. */
export const SHARE = method("/lokits.Querier/Aggregate", SHARE_REQUEST, SHARE_RESPONSE);

const indexService = "/indexgatewaypb.IndexGateway";

/** `shards` is server-streaming. */
export const INDEX_GATEWAY = {
  chunkRefs: method(
    `${indexService}/GetChunkRef`,
    logs.CHUNK_REFS_REQUEST,
    logs.CHUNK_REFS_RESPONSE,
  ),
  series: method(
    `${indexService}/GetSeries`,
    index.INDEX_SERIES_REQUEST,
    index.INDEX_SERIES_RESPONSE,
  ),
  labelNames: method(
    `${indexService}/LabelNamesForMetricName`,
    index.INDEX_LABEL_NAMES_REQUEST,
    logs.LABEL_RESPONSE,
  ),
  labelValues: method(
    `${indexService}/LabelValuesForMetricName`,
    index.INDEX_LABEL_VALUES_REQUEST,
    logs.LABEL_RESPONSE,
  ),
  stats: method(`${indexService}/GetStats`, logs.INDEX_STATS_REQUEST, logs.INDEX_STATS_RESPONSE),
  volume: method(`${indexService}/GetVolume`, logs.VOLUME_REQUEST, logs.VOLUME_RESPONSE),
  shards: method(`${indexService}/GetShards`, index.SHARDS_REQUEST, index.SHARDS_RESPONSE),
};

const schedulerPackage = "/schedulerpb";

export const SCHEDULER = {
  frontendLoop: method(
    `${schedulerPackage}.SchedulerForFrontend/FrontendLoop`,
    queue.FRONTEND_TO_SCHEDULER,
    queue.SCHEDULER_TO_FRONTEND,
  ),
  querierLoop: method(
    `${schedulerPackage}.SchedulerForQuerier/QuerierLoop`,
    queue.QUERIER_TO_SCHEDULER,
    queue.SCHEDULER_TO_QUERIER,
  ),
  querierLeaves: method(
    `${schedulerPackage}.SchedulerForQuerier/NotifyQuerierShutdown`,
    queue.SHUTDOWN_NOTICE,
    EMPTY,
  ),
};

export const FRONTEND = {
  result: method("/frontendv2pb.FrontendForQuerier/QueryResult", queue.QUERY_RESULT, EMPTY),
  /** The roles are reversed: the frontend is the gRPC server, but its messages are the requests. */
  process: method(
    "/frontend.Frontend/Process",
    queue.QUERIER_TO_FRONTEND,
    queue.FRONTEND_TO_QUERIER,
  ),
  querierLeaves: method("/frontend.Frontend/NotifyClientShutdown", queue.SHUTDOWN_NOTICE, EMPTY),
};

export const HTTP = { handle: method("/httpgrpc.HTTP/Handle", HTTP_REQUEST, HTTP_RESPONSE) };

export const COMPACTOR = {
  deletes: method(
    "/grpc.Compactor/GetDeleteRequests",
    DELETE_REQUESTS_REQUEST,
    DELETE_REQUESTS_RESPONSE,
  ),
  cacheGenerations: method("/grpc.Compactor/GetCacheGenNumbers", EMPTY, CACHE_GEN_NUMBERS_RESPONSE),
};

/**
 * The compactor sends the delete requests that it is about to process. Loki's ingesters do not
 * implement it.
 */
export const FLUSH_FOR_DELETES = method(
  "/lokits.Ingester/FlushForDeletes",
  DELETE_REQUESTS_RESPONSE,
  FLUSH_FOR_DELETES_RESPONSE,
);

export const RULER = { rules: method("/base.Ruler/Rules", RULES_REQUEST, RULES_RESPONSE) };

/** `query` is server-streaming. */
export const PATTERN_INGESTER = {
  push: method("/logproto.Pattern/Push", logs.PUSH_REQUEST, EMPTY),
  query: method("/logproto.Pattern/Query", PATTERNS_REQUEST, PATTERNS),
};

/** Server-streaming. Loki's ingesters do not implement it. */
export const INGESTER_PATTERNS = method(
  "/lokits.Ingester/Patterns",
  PATTERNS_REQUEST,
  STREAM_PATTERNS,
);

/** Lists the tenants that an ingester has received lines for. Loki's ingesters do not implement it. */
export const INGESTER_TENANTS = method("/lokits.Ingester/Tenants", EMPTY, logs.LABEL_RESPONSE);

/** Calls between ingesters. Loki's do not implement them. */
export const MEMBER = { describe: method("/lokits.Member/Describe", EMPTY, MEMBER_FACTS) };

export const REPLICA = {
  join: method("/lokits.Ingester/Join", JOIN_REQUEST, JOIN_RESPONSE),
  retire: method("/lokits.Ingester/Retire", RETIRE_REQUEST, EMPTY),
  quorumState: method("/lokits.Ingester/QuorumState", EMPTY, QUORUM_STATE),
  storeLines: method("/lokits.Ingester/StoreLines", STORE_LINES_REQUEST, REPLICA_STATUS),
  storedChunks: method(
    "/lokits.Ingester/StoredChunks",
    STORED_CHUNKS_REQUEST,
    STORED_CHUNKS_RESPONSE,
  ),
};
