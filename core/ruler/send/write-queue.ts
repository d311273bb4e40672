/** A tenant's samples on their way to one client of remote write: gathered, put on the disk, sent in order. */
import { relabel } from "../../agent/relabel.ts";
import { labelsOf } from "../../labels/labels.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { Point } from "../evaluation/moment.ts";
import { reasonOf } from "../reason.ts";
import type { SendParts } from "./alert-queue.ts";
import { deliver, type Failure } from "./endpoint.ts";
import { Spool, type Spooled } from "./spool.ts";
import { WRITE_HEADERS, writeRequest } from "./write-request.ts";
import type { WriteTarget } from "./write-targets.ts";

export interface WriteParts extends SendParts {
  readonly disk: ObjectStore;
}

/** Of more the oldest goes. */
const SPOOL_BYTES_MAX = 256 * 1024 * 1024;
const STORAGE = "loki_ruler_wal_prometheus_remote_storage";
const METRIC = `${STORAGE}_samples`;

export class WriteQueue {
  /** May be changed, but for its name. */
  target: WriteTarget;
  readonly #parts: WriteParts;
  readonly #labels: { readonly remote_name: string; readonly tenant: string };
  readonly #spool: Spool;
  readonly #closing = new AbortController();
  readonly #closed = new AbortController();
  #gathered: Point[] = [];
  #writing: Promise<void> = Promise.resolve();
  #sending: Promise<void> | undefined;

  constructor(user: string, target: WriteTarget, parts: WriteParts) {
    this.target = target;
    this.#parts = parts;
    this.#labels = { remote_name: target.name, tenant: user };
    this.#spool = new Spool(parts.disk, { user, client: target.name });
    parts.meter.count(`${METRIC}_total`, 0, this.#labels);
    this.#onDisk(() => this.#spool.open());
  }

  add(points: readonly Point[]): void {
    const { relabelling, deadlineMs, samplesMax } = this.target;
    for (const point of points) {
      const labels =
        relabelling.length === 0
          ? point.labels
          : labelsOf(relabel(new Map(point.labels), relabelling) ?? []);
      if (labels.length === 0) continue;
      const count = this.#gathered.push({ ...point, labels });
      if (count >= samplesMax) this.#flush();
      else if (count === 1)
        void this.#parts.clock.sleep(deadlineMs, this.#closing.signal).then(() => this.#flush());
    }
  }

  /** What is not taken in the time stays on the disk. */
  async close(waitMs: number): Promise<void> {
    this.#flush();
    this.#closing.abort();
    await this.#writing;
    await Promise.race([this.#sending, this.#parts.clock.sleep(waitMs, this.#closed.signal)]);
    this.#closed.abort();
  }

  #flush(): void {
    const points = this.#gathered;
    if (points.length === 0) return;
    this.#gathered = [];
    this.#onDisk(() =>
      this.#spool.put(writeRequest(points), {
        samples: points.length,
        nowMs: this.#parts.clock.nowMs(),
      }),
    );
  }

  #onDisk(work: () => Promise<void>): void {
    this.#writing = this.#writing.then(async () => {
      const isReady = await work().then(
        () => true,
        (err) => this.#diskFailed(err),
      );
      this.#parts.meter.gauge("loki_ruler_wal_appender_ready", isReady ? 1 : 0, {
        tenant: this.#labels.tenant,
      });
      this.#reportBacklog();
      if (this.#spool.waiting.size > 0) this.#sending ??= this.#send();
    });
  }

  /** Times are those at which batches were queued: dashboards show the newest minus the last sent as lag. */
  #reportBacklog(): void {
    const { meter } = this.#parts;
    const { size, samples, newestMs } = this.#spool;
    meter.gauge("loki_ruler_wal_disk_size", size, this.#labels);
    meter.gauge(`${METRIC}_pending`, samples, this.#labels);
    if (newestMs > 0)
      meter.gauge(`${STORAGE}_highest_timestamp_in_seconds`, newestMs / 1000, {
        tenant: this.#labels.tenant,
      });
  }

  #diskFailed(err: unknown): void {
    this.#parts.journal.log("error", "ruler.wal.dir fails, samples wait in memory", {
      ...this.#labels,
      err,
    });
  }

  async #send(): Promise<void> {
    const { clock, journal, meter } = this.#parts;
    for (let backoffMs = 0; this.#spool.waiting.size > 0; ) {
      const first: Spooled = this.#spool.waiting.values().next().value!;
      const { backoffMinMs, backoffMaxMs, retriesTooMany } = this.target;
      const failure = await this.#post(first).catch((error) => ({
        status: 0,
        text: reasonOf(error),
        mayPass: false,
      }));
      const about = { ...this.#labels, count: first.samples, err: failure?.text };
      if (failure !== undefined && isRetried(failure, retriesTooMany)) {
        if (this.#closing.signal.aborted) break;
        if (backoffMs === 0) journal.log("warn", "Failed to send batch, retrying", about);
        meter.count(`${METRIC}_retried_total`, first.samples, this.#labels);
        backoffMs = Math.min(backoffMaxMs, backoffMs * 2 || backoffMinMs);
        await clock.sleep(backoffMs, this.#closing.signal);
      } else {
        if (failure !== undefined) journal.log("error", "samples are dropped", about);
        else
          meter.gauge(
            `${STORAGE}_queue_highest_sent_timestamp_seconds`,
            first.atMs / 1000,
            this.#labels,
          );
        meter.count(
          `${METRIC}${failure === undefined ? "" : "_failed"}_total`,
          first.samples,
          this.#labels,
        );
        if (failure?.status !== 0) backoffMs = 0;
        await this.#spool.remove(first).catch((err) => this.#diskFailed(err));
      }
      this.#reportBacklog();
    }
    this.#sending = undefined;
  }

  /** Rejects where it is not to be sent any more. */
  async #post(spooled: Spooled): Promise<Failure | undefined> {
    const { endpoint, namesTenant, ageMaxMs } = this.target;
    if (ageMaxMs > 0 && this.#parts.clock.nowMs() - spooled.atMs > ageMaxMs)
      throw new Error("they are older than ruler.wal.max_age");
    if (this.#spool.size > SPOOL_BYTES_MAX)
      throw new Error(`more than ${SPOOL_BYTES_MAX} bytes wait`);
    const own = Object.entries(this.target.headers).map(([name, value]) => [
      name.toLowerCase(),
      value,
    ]);
    const headers = {
      ...Object.fromEntries(own),
      ...WRITE_HEADERS,
      ...(namesTenant && { "x-scope-orgid": this.#labels.tenant }),
    };
    return await deliver(
      endpoint,
      { headers, body: await this.#spool.read(spooled), signal: this.#closed.signal },
      this.#parts,
    );
  }
}

/** A refused sign-in says nothing against the samples: they wait on disk until the credentials are right. */
function isRetried({ status, mayPass }: Failure, retriesTooMany: boolean): boolean {
  return status === 429 ? retriesTooMany : mayPass || status === 401 || status === 403;
}
