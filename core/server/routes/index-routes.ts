/**
 * Routes that estimate how much data a stream selector matches, without reading log lines.
 * `index/stats` returns totals, `index/volume` returns bytes grouped by labels, and
 * `index/volume_range` returns those bytes for each time step.
 */
import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { DigestWindows, QueryOutput, VolumeRequest } from "../../ports/query-service.ts";
import { parseBounds, parseStep, parseVolumeLimit } from "../http/params.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import type { ParameterDoc, Route } from "../http/route.ts";
import {
  BOUNDS,
  jsonResponseDoc,
  METADATA_GROUP,
  parameter,
  SELECTOR,
  STEP,
  STRICT,
  textResponseDoc,
} from "../http/route-docs.ts";
import { resultResponse } from "../http/warnings.ts";
import { createQueryResponse, withStrictCheck } from "./query-routes.ts";

const VOLUME_PARAMETERS: readonly ParameterDoc[] = [
  parameter("limit", "Maximum number of series to return.", {
    type: "integer",
    defaultValue: "100",
  }),
  parameter("targetLabels", "Comma-separated labels to group by.", {
    defaultValue: "the selector's labels",
  }),
  parameter("aggregateBy", "How volumes are aggregated.", {
    defaultValue: "series",
    allowedValues: ["series", "labels"],
  }),
];

export function indexRoutes(deps: ReadRouteDeps): Route[] {
  const { services } = deps;

  async function handleStats(readRequest: ReadRequest): Promise<Response> {
    const { form, now } = readRequest;
    const matchers = parseSelector(form.get("query"), { checked: true });
    const windows = parseDigestWindows(form.get("digests"));
    const request = { ...parseBounds(form, now), matchers, windows };
    const { result, warnings } = await readRequest.executeWithWarnings((warn, signal) =>
      readRequest.service.indexStats(readRequest.tenants, { ...request, warn }, signal),
    );
    const { streams, chunks, bytes, entries, digests } = result;
    const body = { streams, chunks, bytes, entries, digests };
    return resultResponse(
      JSON.stringify(warnings.length === 0 ? body : { ...body, warnings }),
      warnings,
    );
  }

  async function handleVolume(
    readRequest: ReadRequest,
    kind: "instant" | "range",
  ): Promise<Response> {
    if (!readRequest.tenants.every((tenant) => services.limits.forTenant(tenant).volumeEnabled)) {
      throw new BadRequest("not found", { status: 404 });
    }
    const request = {
      ...parseVolumeRequest(readRequest, kind),
      ...(deps.settings.volumeAtStepEnd && { atStepEnd: true }),
    };
    const response = await readRequest.execute(
      withStrictCheck(readRequest, (signal) =>
        readRequest.service.volume(readRequest.tenants, request, signal),
      ),
    );
    return createQueryResponse(emptyMatrixToVector(response));
  }

  return [
    readRoute(deps, "/loki/api/v1/index/stats", handleStats, {
      ...METADATA_GROUP,
      summary: "Index statistics for a selector.",
      parameters: [SELECTOR, ...BOUNDS, STRICT],
      responses: {
        200: jsonResponseDoc(
          "Totals of streams, chunks, bytes and entries.",
          '{"streams":1,"chunks":2,"bytes":3000,"entries":4}',
        ),
      },
    }),
    readRoute(deps, "/loki/api/v1/index/volume", (read) => handleVolume(read, "instant"), {
      ...METADATA_GROUP,
      summary: "Log volume in bytes by label, largest first.",
      parameters: [SELECTOR, ...BOUNDS, ...VOLUME_PARAMETERS, STRICT],
      responses: {
        200: jsonResponseDoc("A vector at the end time."),
        404: textResponseDoc("`volume_enabled` is false."),
      },
    }),
    readRoute(deps, "/loki/api/v1/index/volume_range", (read) => handleVolume(read, "range"), {
      ...METADATA_GROUP,
      summary: "Bytes by labels at each step.",
      parameters: [SELECTOR, ...BOUNDS, ...VOLUME_PARAMETERS, STEP, STRICT],
      responses: {
        200: jsonResponseDoc("A matrix; an empty vector when there is nothing."),
        404: textResponseDoc("`volume_enabled` is false."),
      },
    }),
  ];
}

/** Loki returns an empty vector in place of an empty matrix. */
function emptyMatrixToVector(response: QueryOutput): QueryOutput {
  const { result } = response;
  if (result.kind !== "matrix" || result.series.length > 0) return response;
  return { ...response, result: { kind: "vector", samples: [] } };
}

function parseVolumeRequest(readRequest: ReadRequest, kind: "instant" | "range"): VolumeRequest {
  const { form, now } = readRequest;
  const { start, end } = parseBounds(form, now);
  const limit = parseVolumeLimit(form.get("limit"));
  const targets = form.get("targetLabels");
  const targetLabels = targets === "" ? [] : targets.split(",");
  const aggregateBy = form.get("aggregateBy") || "series";
  if (aggregateBy !== "series" && aggregateBy !== "labels") {
    throw new BadRequest("invalid aggregation option");
  }
  const request = { start, end, limit, targetLabels, aggregateBy } as const;
  // The volume routes accept `{}`, which matches every stream.
  const matchers = parseSelector(form.get("query"));
  if (kind === "instant") return { ...request, matchers };
  const stepMs = Math.max(1, Number(parseStep(form, { start, end }) / NS_PER_MS));
  return { ...request, matchers, stepMs };
}

/** Parses the parameter with which a lokits frontend validates its cache. */
function parseDigestWindows(text: string): DigestWindows | undefined {
  if (text === "") return undefined;
  if (!/^-?\d{1,19}(,[1-9]\d{0,18}){2},\d{1,5}$/.test(text))
    throw new BadRequest("digests must be FIRST,STEP,LENGTH,COUNT, with a count below 100000");
  const [first = 0n, step = 0n, length = 0n, count] = text.split(",").map(BigInt);
  return { first, step, length, count: Number(count) };
}
