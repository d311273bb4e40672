/** The body of a push as it comes over HTTP: within its size, its time, and what all pushes may hold. */
import type { PushBody } from "../../ingest/codec/body.ts";
import type { Clock } from "../../ports/clock.ts";
import { readInTime } from "./form.ts";
import type { PushGate } from "./push-gate.ts";
import type { HttpSettings } from "./services.ts";

export interface PushDoor<Settings = HttpSettings> {
  readonly gate: PushGate;
  readonly clock: Clock;
  readonly settings: Pick<HttpSettings, "pushBytesMax" | "readTimeoutMs"> & Settings;
}

/** Reads a push and runs `store` with it; the push counts as under way until that is done. */
export async function withPush<T>(
  request: Request,
  { gate, clock, settings }: PushDoor<unknown>,
  store: (body: PushBody) => Promise<T>,
): Promise<T> {
  const pass = gate.enter();
  try {
    const bytes = await readInTime(request, settings.pushBytesMax, {
      clock,
      ms: settings.readTimeoutMs,
      hold: pass.hold,
    });
    return await store({
      bytes,
      contentType: request.headers.get("content-type") ?? "",
      contentEncoding: request.headers.get("content-encoding") ?? "",
      hold: pass.hold,
    });
  } finally {
    pass.leave();
  }
}
