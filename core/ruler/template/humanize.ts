/**
 * Prometheus' `humanize` template functions, which make numbers readable in an alert's text, as in
 * `{{ $value | humanize }}`.
 */
import { sprintf } from "../../lib/template/printf.ts";

/** Formats a number with an SI prefix, such as `60.49k` or `123u`. */
export function humanize(value: number): string {
  if (value === 0 || !Number.isFinite(value)) return formatDigits(value);
  return Math.abs(value) >= 1 ? formatLarge(value, 1000, "") : formatSmall(value);
}

/** Formats a number with a binary prefix, such as `59.07ki`. */
export function humanize1024(value: number): string {
  return Number.isFinite(value) ? formatLarge(value, 1024, "i") : formatDigits(value);
}

/** Formats seconds as a duration, such as `16h 48m 10s` or `4.2ms`. */
export function humanizeDuration(seconds: number): string {
  if (!Number.isFinite(seconds)) return formatDigits(seconds);
  const whole = Math.floor(Math.abs(seconds));
  if (whole < 60) return `${seconds === 0 ? 0 : formatSmall(seconds)}s`;
  const counts = [whole / 86_400, (whole / 3600) % 24, (whole / 60) % 60, whole % 60].map(
    Math.floor,
  );
  const components = counts.map((count, index) => `${count}${"dhms"[index]}`);
  return (
    (seconds < 0 ? "-" : "") + components.slice(counts.findIndex((count) => count > 0)).join(" ")
  );
}

/** Formats with four significant digits. */
export function formatDigits(value: number): string {
  return sprintf("%.4g", [value]);
}

function formatLarge(value: number, base: number, suffix: string): string {
  let scaled = value;
  let unit = "";
  for (const prefix of "kMGTPEZY") {
    if (Math.abs(scaled) >= base) {
      scaled /= base;
      unit = prefix + suffix;
    }
  }
  return formatDigits(scaled) + unit;
}

function formatSmall(value: number): string {
  let scaled = value;
  let unit = "";
  // The SI prefixes from milli down to yocto, with `u` for micro.
  for (const prefix of "munpfazy") {
    if (Math.abs(scaled) < 1) {
      scaled *= 1000;
      unit = prefix;
    }
  }
  return formatDigits(scaled) + unit;
}
