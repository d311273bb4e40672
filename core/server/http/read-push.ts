/** Reads a push body within the size, time and in-flight limits. */
import type { PushBody } from "../../ingest/codec/body.ts";
import type { Clock } from "../../ports/clock.ts";
import { readBodyWithTimeout } from "./form.ts";
import type { InflightPushLimiter } from "./inflight-push-limiter.ts";
import type { HttpSettings } from "./services.ts";

/** `Settings` is the type of any further settings that a route needs. */
export interface PushBodyDeps<Settings = HttpSettings> {
  readonly limiter: InflightPushLimiter;
  readonly clock: Clock;
  readonly settings: Pick<HttpSettings, "maxPushBytes" | "readTimeoutMs"> & Settings;
}

/** Reads the body and passes it to `store`. The push is in flight until `store` finishes. */
export async function withPushBody<T>(
  request: Request,
  { limiter, clock, settings, tenant }: PushBodyDeps<unknown> & { readonly tenant?: string },
  store: (body: PushBody) => Promise<T>,
): Promise<T> {
  const permit = limiter.acquire(clock, tenant);
  try {
    const bytes = await readBodyWithTimeout(request, settings.maxPushBytes, {
      clock,
      ms: settings.readTimeoutMs,
      reserveBody: permit.reserveBody,
    });
    return await store({
      bytes,
      contentType: request.headers.get("content-type") ?? "",
      contentEncoding: request.headers.get("content-encoding") ?? "",
      hold: permit.reserveBody,
      reserveDecoded: permit.reserveDecoded,
    });
  } finally {
    permit.release();
  }
}
