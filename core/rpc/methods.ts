/** The methods that Loki's roles call on each other: path, request, answer. */
import {
  CACHE_GEN_NUMBERS_RESPONSE,
  DELETE_REQUESTS_REQUEST,
  DELETE_REQUESTS_RESPONSE,
  FLUSH_FOR_DELETES_RESPONSE,
} from "./compactor.ts";
import { HTTP_REQUEST, HTTP_RESPONSE } from "./httpgrpc.ts";
import * as index from "./index-gateway.ts";
import * as logs from "./logproto.ts";
import { type MessageKind, message } from "./message.ts";
import { PATTERNS, PATTERNS_REQUEST, STREAM_PATTERNS } from "./query-range.ts";
import * as queue from "./queue.ts";
import { RULES_REQUEST, RULES_RESPONSE } from "./ruler.ts";
import { string, uint } from "./scalars.ts";
import { SNAPSHOT_ANSWER, SNAPSHOT_QUESTION } from "./snapshot.ts";

/** `Q` and `A` are what is received, `SQ` and `SA` what is sent. */
export interface Method<Q, SQ, A, SA> {
  readonly path: string;
  readonly request: MessageKind<Q, SQ>;
  readonly answer: MessageKind<A, SA>;
}

function method<Q, SQ, A, SA>(
  path: string,
  request: MessageKind<Q, SQ>,
  answer: MessageKind<A, SA>,
): Method<Q, SQ, A, SA> {
  return { path, request, answer };
}

const { EMPTY } = logs;

/** `service` is empty for the whole process; 1 is SERVING. */
const HEALTH_REQUEST = message({ service: [1, string] });
const HEALTH_RESPONSE = message({ status: [1, uint] });

export const HEALTH = {
  check: method("/grpc.health.v1.Health/Check", HEALTH_REQUEST, HEALTH_RESPONSE),
};

export const PUSHER = { push: method("/logproto.Pusher/Push", logs.PUSH_REQUEST, EMPTY) };

export const STREAM_DATA = {
  rates: method("/logproto.StreamData/GetStreamRates", EMPTY, logs.STREAM_RATES_RESPONSE),
};

const onQuerier = "/logproto.Querier";

/** `query`, `samples` and `tail` answer with streams of messages. */
export const QUERIER = {
  query: method(`${onQuerier}/Query`, logs.QUERY_REQUEST, logs.QUERY_RESPONSE),
  samples: method(
    `${onQuerier}/QuerySample`,
    logs.SAMPLE_QUERY_REQUEST,
    logs.SAMPLE_QUERY_RESPONSE,
  ),
  tail: method(`${onQuerier}/Tail`, logs.TAIL_REQUEST, logs.TAIL_RESPONSE),
  label: method(`${onQuerier}/Label`, logs.LABEL_REQUEST, logs.LABEL_RESPONSE),
  series: method(`${onQuerier}/Series`, logs.SERIES_REQUEST, logs.SERIES_RESPONSE),
  tailersCount: method(`${onQuerier}/TailersCount`, EMPTY, logs.TAILERS_COUNT_RESPONSE),
  chunkIds: method(`${onQuerier}/GetChunkIDs`, logs.CHUNK_IDS_REQUEST, logs.CHUNK_IDS_RESPONSE),
  stats: method(`${onQuerier}/GetStats`, logs.INDEX_STATS_REQUEST, logs.INDEX_STATS_RESPONSE),
  volume: method(`${onQuerier}/GetVolume`, logs.VOLUME_REQUEST, logs.VOLUME_RESPONSE),
  detectedLabels: method(
    `${onQuerier}/GetDetectedLabels`,
    logs.DETECTED_LABELS_REQUEST,
    logs.LABEL_TO_VALUES_RESPONSE,
  ),
};

/** Streams both ways. Loki's ingesters do not have it. */
export const SNAPSHOT = method("/lokits.Ingester/Snapshot", SNAPSHOT_QUESTION, SNAPSHOT_ANSWER);

const onIndex = "/indexgatewaypb.IndexGateway";

/** `shards` answers with a stream of messages. */
export const INDEX_GATEWAY = {
  chunkRefs: method(`${onIndex}/GetChunkRef`, logs.CHUNK_REFS_REQUEST, logs.CHUNK_REFS_RESPONSE),
  series: method(`${onIndex}/GetSeries`, index.INDEX_SERIES_REQUEST, index.INDEX_SERIES_RESPONSE),
  labelNames: method(
    `${onIndex}/LabelNamesForMetricName`,
    index.INDEX_LABEL_NAMES_REQUEST,
    logs.LABEL_RESPONSE,
  ),
  labelValues: method(
    `${onIndex}/LabelValuesForMetricName`,
    index.INDEX_LABEL_VALUES_REQUEST,
    logs.LABEL_RESPONSE,
  ),
  stats: method(`${onIndex}/GetStats`, logs.INDEX_STATS_REQUEST, logs.INDEX_STATS_RESPONSE),
  volume: method(`${onIndex}/GetVolume`, logs.VOLUME_REQUEST, logs.VOLUME_RESPONSE),
  shards: method(`${onIndex}/GetShards`, index.SHARDS_REQUEST, index.SHARDS_RESPONSE),
};

const onScheduler = "/schedulerpb";

export const SCHEDULER = {
  frontendLoop: method(
    `${onScheduler}.SchedulerForFrontend/FrontendLoop`,
    queue.FRONTEND_TO_SCHEDULER,
    queue.SCHEDULER_TO_FRONTEND,
  ),
  querierLoop: method(
    `${onScheduler}.SchedulerForQuerier/QuerierLoop`,
    queue.QUERIER_TO_SCHEDULER,
    queue.SCHEDULER_TO_QUERIER,
  ),
  querierLeaves: method(
    `${onScheduler}.SchedulerForQuerier/NotifyQuerierShutdown`,
    queue.SHUTDOWN_NOTICE,
    EMPTY,
  ),
};

export const FRONTEND = {
  result: method("/frontendv2pb.FrontendForQuerier/QueryResult", queue.QUERY_RESULT, EMPTY),
  /** The frontend asks and the querier answers: the server's messages are the questions. */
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

/** From the compactor, with the requests that it is about to process. Loki's ingesters do not have it. */
export const FLUSH_FOR_DELETES = method(
  "/lokits.Ingester/FlushForDeletes",
  DELETE_REQUESTS_RESPONSE,
  FLUSH_FOR_DELETES_RESPONSE,
);

export const RULER = { rules: method("/base.Ruler/Rules", RULES_REQUEST, RULES_RESPONSE) };

/** `query` answers with a stream of messages. */
export const PATTERN_INGESTER = {
  push: method("/logproto.Pattern/Push", logs.PUSH_REQUEST, EMPTY),
  query: method("/logproto.Pattern/Query", PATTERNS_REQUEST, PATTERNS),
};

/** Answers with a stream of messages. Loki's ingesters do not have it. */
export const INGESTER_PATTERNS = method(
  "/lokits.Ingester/Patterns",
  PATTERNS_REQUEST,
  STREAM_PATTERNS,
);
