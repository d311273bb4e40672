/**
 * Generates the sample data for `lokits demo`: one hour of an online shop's logs in JSON, logfmt
 * and plain text. There are two problems to find: a ten-minute payment outage, and a release that
 * makes the search service slow without causing errors.
 */

import { Random } from "../../../core/lib/bytes/random.ts";
import type { Entry } from "../../../core/model/block.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { msToNs } from "../../../core/model/time.ts";

export interface ShopStream {
  readonly labels: Labels;
  readonly entries: Entry[];
}

const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
const ORDERS = 720;
const VIEWS = 9_000;
const SEARCHES = 1_800;
const SEARCH_TERMS = ["boots", "lamp", "kettle", "tent"] as const;
const PATHS = ["/", "/cart", "/products/12", "/products/47", "/products/88", "/search"] as const;

/**
 * The period in which the payment provider's certificate is expired, as offsets from the start of
 * the hour. The end is exclusive.
 */
const INCIDENT_START_MS = 35 * MINUTE_MS;
const INCIDENT_END_MS = 45 * MINUTE_MS;
const SLOW_RELEASE_MS = 45 * MINUTE_MS;

/**
 * Generates the streams of the hour before `endMs`, deterministically. `hour` counts the hours since
 * the first. The later ones have no outage, but the search service stays slow.
 */
export function generateShopLogs(endMs: number, hour = 0): ShopStream[] {
  const shop = new ShopSimulator(endMs - HOUR_MS, hour);
  for (let view = 0; view < VIEWS; view++) shop.logPageView();
  for (let order = 0; order < ORDERS; order++) shop.logOrder(order);
  for (let search = 0; search < SEARCHES; search++) shop.logSearch();
  if (hour === 0) shop.logCertificateEvents();
  return shop.streams();
}

class ShopSimulator {
  readonly #startMs: number;
  readonly #hour: number;
  readonly #random: Random;
  readonly #entries = new Map<string, Entry[]>();

  constructor(startMs: number, hour: number) {
    this.#startMs = startMs;
    this.#hour = hour;
    this.#random = new Random(1 + hour);
  }

  /** Logs one request to the search service. */
  logSearch(): void {
    const random = this.#random;
    const offsetMs = random.int(0, HOUR_MS);
    const isSlowRelease = this.#hour > 0 || offsetMs >= SLOW_RELEASE_MS;
    const usualMs = 25 + 50 * random.fraction() ** 2;
    const request = {
      level: "info",
      msg: "search completed",
      term: random.pick(SEARCH_TERMS),
      took_ms: Math.round(isSlowRelease ? 12 * usualMs : usualMs),
      version: isSlowRelease ? "2.4.0" : "2.3.0",
    };
    this.#log("search", offsetMs, JSON.stringify(request));
  }

  /** Logs one page view. */
  logPageView(): void {
    const random = this.#random;
    const path = random.pick(PATHS);
    // Cubing the random fraction makes most requests fast and a few slow.
    const tookMs = Math.round(4 + 30 * random.fraction() ** 3) + (path === "/search" ? 40 : 0);
    const status = random.chance(0.01) ? 404 : 200;
    const request = { method: "GET", path, status, took_ms: tookMs };
    this.#log("web", random.int(0, HOUR_MS), JSON.stringify(request));
  }

  /** Logs one order in each service that handles it. */
  logOrder(number: number): void {
    const random = this.#random;
    const order = `A-${1000 + this.#hour * ORDERS + number}`;
    const offsetMs = ((number + random.fraction()) / ORDERS) * HOUR_MS;
    const total = (5 + 120 * random.fraction()).toFixed(2);
    const isIncident =
      this.#hour === 0 && offsetMs >= INCIDENT_START_MS && offsetMs < INCIDENT_END_MS;
    const fails = isIncident && random.chance(0.8);
    const tookMs = fails ? 3_000 : random.int(80, 200);
    const selectMs = random.int(1, 10);

    const received = `level=info msg="order received" order=${order} items=${random.int(1, 5)}`;
    this.#log("checkout", offsetMs, received);
    this.#log("database", offsetMs + 4, `duration: ${selectMs} ms  SELECT stock FOR '${order}'`);
    const charge = fails
      ? { level: "error", msg: "pay.example: timeout after 3s", order, total }
      : { level: "info", msg: "charged", order, total };
    this.#log("payments", offsetMs + tookMs, JSON.stringify(charge));
    const outcome = fails ? 'level=error msg="payment failed"' : 'level=info msg="order paid"';
    this.#log("checkout", offsetMs + tookMs + 2, `${outcome} order=${order} total=${total}`);
    const status = fails ? 502 : 200;
    const response = { method: "POST", path: "/checkout", status, took_ms: tookMs + 5, order };
    this.#log("web", offsetMs + tookMs + 5, JSON.stringify(response));
  }

  /** Logs the cause and the end of the incident. */
  logCertificateEvents(): void {
    const log = (offsetMs: number, level: string, msg: string) =>
      this.#log("payments", offsetMs, JSON.stringify({ level, msg }));
    log(INCIDENT_START_MS, "warn", "the certificate of pay.example has expired");
    log(INCIDENT_END_MS, "info", "the certificate of pay.example was renewed");
  }

  streams(): ShopStream[] {
    return Array.from(this.#entries, ([app, entries]) => ({
      labels: [
        ["app", app],
        ["namespace", "shop"],
      ],
      entries: entries.sort((a, b) => Number(a.time - b.time)),
    }));
  }

  #log(app: string, offsetMs: number, line: string): void {
    // Drop the lines of late orders that would fall after the end of the hour.
    if (offsetMs >= HOUR_MS) return;
    const entries = this.#entries.get(app) ?? [];
    this.#entries.set(app, entries);
    entries.push({ time: msToNs(Math.floor(this.#startMs + offsetMs)), line, metadata: [] });
  }
}
