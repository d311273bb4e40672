/** Resolves `--timezone`, which applies to output and to input times without a zone. */
import { readlinkSync } from "node:fs";
import { loadZone, UTC, type Zone } from "../../core/lib/go/zone.ts";
import { type Flags, UsageError } from "./flags.ts";

/** The zone of this machine. */
export function localZone(): Zone {
  if (isUtcMachine()) return UTC;
  return loadZone(new Intl.DateTimeFormat().resolvedOptions().timeZone) ?? UTC;
}

/**
 * Detects UTC without loading Intl, which accounts for a tenth of the run time of a short search.
 * Most CI runners and containers use UTC.
 */
function isUtcMachine(): boolean {
  try {
    return /(^|\/)UTC$/.test(process.env["TZ"] ?? readlinkSync("/etc/localtime"));
  } catch {
    return false;
  }
}

export function resolveTimezone(flags: Flags): Zone {
  const name = flags.text("timezone") ?? "Local";
  if (name === "Local") return localZone();
  const zone = loadZone(name);
  if (zone === undefined)
    throw new UsageError(
      `--timezone is "${name}", want Local, UTC or a zone such as Europe/Berlin`,
    );
  return zone;
}
