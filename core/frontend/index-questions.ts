/**
 * What a frontend is asked about the index. Labels and series of old days are asked for day by day, so that a window that
 * moves finds most of them in a cache. Sizes do not add up over days: they are kept as they were asked for.
 */
import { sortTexts } from "../index/texts.ts";
import { labelsOf, printLabels } from "../labels/labels.ts";
import { printMatchers } from "../labels/matcher.ts";
import type { Labels } from "../model/labels.ts";
import type { Limits, LimitsOf } from "../model/limits.ts";
import { nsOf } from "../model/time.ts";
import type { Cache } from "../ports/cache.ts";
import type { Clock } from "../ports/clock.ts";
import type {
  IndexStats,
  QueryAnswer,
  SelectorRequest,
  SeriesRequest,
  VolumeRequest,
  Warn,
} from "../ports/query-service.ts";
import { volumeAnswer } from "../query/metadata/volume.ts";
import { windowOf } from "../query/prepare-query.ts";
import { scopeOf } from "../query/scope.ts";
import { knownOrAsked, type Question } from "./answer-cache.ts";
import { Generation, type GenerationOf } from "./generation.ts";
import { joinStats } from "./join-answers.ts";
import { linePieces, type Piece } from "./pieces.ts";
import { API, type Asking, type QuerierApi } from "./querier-api.ts";
import { type JsonAnswer, readAnswer } from "./read-answer.ts";
import { type NamedVolumes, streamsOf } from "./volumes.ts";

export type IndexKind = "labels" | "series" | "stats" | "volume";

export interface IndexParts {
  readonly api: QuerierApi;
  readonly limits: LimitsOf;
  readonly clock: Clock;
  /** A kind without one is always asked of queriers. */
  readonly indexCaches?: Readonly<Partial<Record<IndexKind, Cache | undefined>>> | undefined;
  readonly generation?: GenerationOf;
}

interface IndexQuestion extends Question {
  readonly kind: IndexKind;
}

/** Both ends belong to it. */
type Time = Piece & { readonly warn?: Warn | undefined };

/** A longer time is one question: more would fill the tenant's queue. */
const PIECES_MAX = 32n;

export class IndexQuestions {
  readonly #parts: IndexParts;

  constructor(parts: IndexParts) {
    this.#parts = parts;
  }

  /** `path` is that of names, or of one name's values. */
  async labels(path: string, request: SelectorRequest, asking: Asking): Promise<string[]> {
    const { matchers } = request;
    const params = { query: matchers.length === 0 ? undefined : printMatchers(matchers) };
    return sortTexts([
      ...new Set(await this.#list<string>({ kind: "labels", path, params }, request, asking)),
    ]);
  }

  async series(request: SeriesRequest, asking: Asking): Promise<Labels[]> {
    const params = { "match[]": request.groups.map(printMatchers), shards: request.shards };
    const question = { kind: "series", path: "/series", params } as const;
    const found = await this.#list<Record<string, string>>(question, request, asking);
    const all = found.map((each) => labelsOf(each));
    return [...new Map(all.map((labels) => [printLabels(labels), labels])).values()];
  }

  stats(request: SelectorRequest, asking: Asking): Promise<IndexStats> {
    const params = { query: printMatchers(request.matchers) };
    return this.#get({ kind: "stats", path: "/index/stats", params }, request, asking);
  }

  async volume(request: VolumeRequest, asking: Asking): Promise<QueryAnswer> {
    const { matchers, limit, targetLabels, aggregateBy, stepMs } = request;
    const params = {
      ...{ query: printMatchers(matchers), limit: `${limit}` },
      ...{ aggregateBy, targetLabels: targetLabels.join(",") || undefined },
    };
    const sum = { kind: "volume", path: "/index/volume", params } as const;
    const step = stepMs === undefined ? undefined : (stepMs / 1000).toFixed(6);
    const whole = step ? { ...sum, path: "/index/volume_range", params: { ...params, step } } : sum;
    const found = await this.#get<JsonAnswer | NamedVolumes>(whole, request, asking);
    if ("data" in found) return readAnswer(found);
    // One of Loki's queriers, which tell the sum of a time only.
    const limits = { ...this.#scope(asking).limits, volumeMaxSeries: 0 };
    const result = await volumeAnswer(request, limits, async (time) =>
      streamsOf(await this.#get<NamedVolumes>(sum, time, asking), request),
    );
    return { result, stats: joinStats([], 0), warnings: [] };
  }

  async #list<T>(question: IndexQuestion, time: Time, asking: Asking): Promise<T[]> {
    const scope = this.#scope(asking);
    const window = windowOf(scope, time, this.#parts.clock.now());
    if (window === undefined) return [];
    const answers = this.#piecesOf(question.kind, window, scope.limits).map((piece) =>
      this.#get<{ readonly data?: T[] }>(question, { ...piece, warn: time.warn }, asking),
    );
    return (await Promise.all(answers)).flatMap(({ data }) => data ?? []);
  }

  /** Those that may be kept, and the rest as one. */
  #piecesOf(kind: IndexKind, { start, end }: Piece, limits: Limits): Piece[] {
    const splitMs = limits.splitMetadataQueriesByIntervalMs;
    if (end - start >= PIECES_MAX * nsOf(splitMs) || end <= start) return [{ start, end }];
    const old = linePieces({ start, end: end + 1n }, splitMs)
      .map((piece) => ({ start: piece.start, end: piece.end - 1n }))
      .filter((piece) => this.#cacheOf(kind, piece, limits) !== undefined);
    const rest = (old.at(-1)?.end ?? start - 1n) + 1n;
    return rest > end ? old : [...old, { start: rest, end }];
  }

  /** None for a time that may still get lines. */
  #cacheOf(kind: IndexKind, { end }: Piece, limits: Limits): Cache | undefined {
    const isList = kind === "labels" || kind === "series";
    const ownMs = isList ? limits.maxMetadataCacheFreshnessMs : limits.maxStatsCacheFreshnessMs;
    const settled = this.#parts.clock.now() - nsOf(Math.max(ownMs, limits.maxCacheFreshnessMs));
    return end <= settled ? this.#parts.indexCaches?.[kind] : undefined;
  }

  async #get<T>({ kind, ...question }: IndexQuestion, time: Time, asking: Asking): Promise<T> {
    type Warned = T & { readonly warnings?: readonly string[] };
    const { api, generation: generationOf } = this.#parts;
    const path = API + question.path;
    const params = { ...question.params, start: `${time.start}`, end: `${time.end}` };
    const cache = this.#cacheOf(kind, time, this.#scope(asking).limits);
    const generation = new Generation((cache && (await generationOf?.(asking.tenants))) ?? "");
    const found = await (cache === undefined
      ? api.get<Warned>(path, params, asking)
      : knownOrAsked<Warned>({ path, params }, { ...asking, generation }, { api, cache }));
    for (const text of found.warnings ?? []) time.warn?.(text);
    return found;
  }

  #scope({ tenants }: Asking) {
    return scopeOf(tenants, { sources: [], limits: this.#parts.limits });
  }
}
