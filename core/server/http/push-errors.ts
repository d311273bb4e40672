/**
 * Counts the pushes that were refused in whole or in part, and logs each kind once a minute. A kind
 * is a status and a setting, so senders cannot grow the metric, the memory or the log.
 */

import { DISCARD_REASONS } from "../../model/discard-reasons.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { TENANT_HEADER } from "./tenant.ts";

const LOG_INTERVAL_MS = 60_000;
const MAX_LOGGED_CHARS = 600;
const MAX_LOGGED_TENANT_CHARS = 150;

/** The settings that the error of a push can name. */
const SETTINGS = [
  ...Object.values(DISCARD_REASONS).map(({ setting }) => setting),
  "limits_config.max_streams_per_user",
  "distributor.max_recv_msg_size",
  "distributor.max_decompressed_size",
  "distributor.max_inflight_push_bytes",
  "distributor.max_inflight_pushes",
  "ingester.wal.disk_full_threshold",
];

const ERROR_TEXTS = new WeakMap<Response, string>();

/** Attaches the error's text to a response whose body is not that text. */
export function withErrorText(response: Response, text: string): Response {
  ERROR_TEXTS.set(response, text);
  return response;
}

/** Takes the response to a push that was not stored whole. */
export type PushErrorLog = (request: Request, response: Response) => Promise<void>;

export function createPushErrorLog(deps: {
  clock: Clock;
  logger: Logger;
  meter: Meter;
}): PushErrorLog {
  const { clock, logger, meter } = deps;
  const kinds = new Map<string, { nextLogMs: number; pushes: number }>();
  return async (request, response) => {
    const text = ERROR_TEXTS.get(response) ?? (await response.clone().text()).trim();
    const setting = SETTINGS.find((path) => text.includes(path.slice(path.indexOf(".") + 1))) ?? "";
    const status = String(response.status);
    meter.count("lokits_push_errors_total", 1, { status, setting });

    const kind = kinds.get(status + setting) ?? { nextLogMs: -Infinity, pushes: 0 };
    kinds.set(status + setting, kind);
    kind.pushes++;
    if (clock.ticksMs() < kind.nextLogMs) return;
    const tenant = request.headers.get(TENANT_HEADER)?.slice(0, MAX_LOGGED_TENANT_CHARS);
    logger.log("warn", "a push was refused; this is logged once a minute", {
      status: response.status,
      pushes: kind.pushes,
      ...(setting !== "" && { setting }),
      ...(tenant !== undefined && { tenant }),
      err: text.slice(0, MAX_LOGGED_CHARS),
    });
    kind.pushes = 0;
    kind.nextLogMs = clock.ticksMs() + LOG_INTERVAL_MS;
  };
}
