/** Three simulated members with all roles, which a test drives step by step. */

import { utf8 } from "../../../lib/bytes/text.ts";
import { assert } from "../../../model/errors.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import { storedChunks } from "../../../ports/log-source.ts";
import { Random } from "../../../sim/random.ts";
import { SimCluster, type SimMember } from "./cluster.ts";
import { type LineQuery, queryLines } from "./line-queries.ts";
import type { SimServerOptions } from "./sim-server.ts";

export const STREAMS = 9;
const HOUR_MS = 3_600_000;

export class Pods {
  readonly cluster: SimCluster;
  readonly members: readonly SimMember[];
  /** The pushed lines in time order. */
  readonly lines: string[] = [];
  /** Returns the text of the line with this number. */
  formatLine = (number: number) => `line${number};`;
  logQuery = '{app="x"}';
  readonly #startMs: number;
  #lastMs: number;

  constructor(config: SimServerOptions["config"] = {}) {
    this.cluster = new SimCluster(new Random(1), {
      layout: "chart",
      gossipIntervalMs: 200,
      config: { "compactor.compaction_interval": msToNs(100 * HOUR_MS), ...config },
    });
    this.members = this.cluster.members.slice(0, 3);
    this.#startMs = this.#lastMs = this.cluster.clock.nowMs() - HOUR_MS;
  }

  /** Advances the clock until the work is done. */
  async run<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const outcome = work.finally(() => {
      isDone = true;
    });
    outcome.catch(() => {});
    for (let step = 0; !isDone; step++) {
      assert(step < 3000, "the work does not end");
      await this.cluster.clock.advance(100);
    }
    return await outcome;
  }

  async start(members = this.members): Promise<this> {
    await this.run(Promise.all(members.map((member) => this.cluster.start(member))));
    await this.wait(10_000);
    return this;
  }

  wait(ms: number): Promise<void> {
    return this.cluster.clock.advance(ms);
  }

  /** Pushes lines that are a second apart. */
  async push(
    count: number,
    pickStream = (line: number) => line % STREAMS,
    member = this.members[0]!,
  ): Promise<void> {
    const streams = Array.from({ length: count }, () => {
      const number = this.lines.length;
      this.lines.push(this.formatLine(number));
      this.#lastMs += 1000;
      const stream = { app: "x", stream: `${pickStream(number)}` };
      return { stream, values: [[`${msToNs(this.#lastMs)}`, this.lines[number]]] };
    });
    const bytes = utf8(JSON.stringify({ streams }));
    const body = { bytes, contentType: "application/json", contentEncoding: "" };
    await this.run(member.running!.server.distributor!.push(SINGLE_TENANT, body));
    await this.wait(500);
  }

  /** Pushes lines that the member never gets. */
  async pushWithout(member: SimMember, count: number): Promise<void> {
    this.cluster.kill(member);
    await this.push(count);
    await this.wait(3000);
    await this.start([member]);
  }

  async flush(members = this.members): Promise<void> {
    const flush = ({ running }: SimMember) => running!.server.ingester!.lifecycle.flusher.flush();
    await this.run(Promise.all(members.map(flush)));
  }

  query(kind: LineQuery["kind"], limit?: number, member = this.members[0]!): Promise<string[]> {
    const range = { fromMs: this.#startMs, throughMs: this.#lastMs, stepMs: HOUR_MS };
    const query = { kind, tenant: SINGLE_TENANT, query: this.logQuery, ...range, limit };
    return this.run(queryLines(member.running!.server.querier!, query));
  }

  async assertFinds(kind: LineQuery["kind"]): Promise<void> {
    const found = (await this.query(kind)).sort();
    assert(
      found.join() === this.lines.toSorted().join(),
      `a ${kind} query returns ${found.length} lines that are not the ${this.lines.length} pushed ones`,
    );
  }

  /** Returns the number of lines in each chunk that a member's store has indexed. */
  async listStored({ running }: SimMember = this.members[0]!): Promise<number[]> {
    const { buckets } = running!.server;
    buckets.expireListings();
    const matchers = [{ name: "app", op: "=", value: "x" }] as const;
    const range = { from: msToNs(this.#startMs), through: msToNs(this.#lastMs + 1) };
    const found = await this.run(
      buckets.source.streams({ tenant: SINGLE_TENANT, matchers, ...range }),
    );
    const chunks = found.flatMap(({ spans }) => storedChunks(spans));
    return [...new Map(chunks.map(({ ref }) => [ref.checksum, ref.entries])).values()];
  }

  /** Afterwards only the store has the lines. */
  async replaceAll(): Promise<void> {
    for (const member of this.members) this.cluster.kill(member, { losesDisk: true });
    await this.start();
  }
}
