/**
 * Remembers what a damaged WAL may have lost, until an operator accepts the loss or other replicas
 * have stored the lines.
 *
 * Damaged records do not tell what they held. So the tenants and the time range of the unflushed lines
 * are recorded in the identity file before a push is acknowledged. The bounds are widened in growing
 * steps, so that few pushes wait for that file.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import { rangeOf, type StreamRows } from "../../model/row-range.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { ACCEPT_LOSS_COMMAND, type WalLoss } from "../../model/wal-loss.ts";
import type { IdentityFile, WalContents } from "../../storage/wal/identity-file.ts";
import type { LostRows } from "../recent/recent-lines.ts";
import type { Ingester } from "./ingester.ts";

const LOSS_METRIC = "lokits_ingester_wal_loss";
/** More tenants are not listed, because each new one would rewrite a growing file. */
const MAX_TENANTS = 100;
const MIN_MARGIN_MS = 60_000;
/** A bound is widened by this fraction of its distance from the present. */
const MARGIN_FRACTION = 1 / 8;

export class WalLosses {
  /** Set it before the replay if other ingesters have copies of the lines in the WAL. */
  hasCopies = false;
  readonly #ingester: Ingester;
  readonly #identity: IdentityFile;
  /** Undefined if the WAL has no line that the store lacks. */
  #contents: WalContents | undefined;
  #saving: Promise<void> | undefined;

  constructor(ingester: Ingester, identity: IdentityFile) {
    this.#ingester = ingester;
    this.#identity = identity;
  }

  get current(): WalLoss | undefined {
    return this.#identity.value.loss;
  }

  /** Call it after the replay. */
  async start(isDamaged: boolean): Promise<void> {
    const found = isDamaged ? this.#boundLoss() : undefined;
    const loss = found && this.current ? joinLosses(found, this.current) : (found ?? this.current);
    await this.#setLoss(loss);
    if (loss !== undefined && !loss.hasCopies) this.#logLoss(loss);
    // The damaged files stay until the next checkpoint, and so must the bounds of their lines.
    if (found !== undefined) {
      const leadMs = Math.max(0, Math.ceil(found.throughMs - this.#ingester.deps.clock.nowMs()));
      this.#contents = { tenants: found.tenants, fromMs: found.fromMs, leadMs };
    }
    await this.#addLinesInMemory();
  }

  /** The lines may be acknowledged once the returned promise, if any, has resolved. */
  cover(tenant: string, groups: readonly StreamRows[]): Promise<void> | undefined {
    let minMs = Number.POSITIVE_INFINITY;
    let maxMs = Number.NEGATIVE_INFINITY;
    for (const group of groups) {
      const { batch, first, end } = rangeOf(group);
      const { lanes } = getViews(batch);
      for (let row = first; row < end; row++) {
        const timeMs = toMsCeil(lanes[2 * row]!, lanes[2 * row + 1]! | 0);
        if (timeMs < minMs) minMs = timeMs;
        if (timeMs > maxMs) maxMs = timeMs;
      }
    }
    if (groups.length > 0 && this.#widen(tenant, minMs - 1, maxMs)) void this.#save();
    return this.#saving;
  }

  /** Records damage that was found while the ingester ran. */
  async add({ tenant, firstMs, lastMs }: LostRows): Promise<void> {
    const { current, hasCopies } = this;
    const found = { fromMs: firstMs - 1, throughMs: lastMs, tenants: [tenant], hasCopies };
    const loss = current === undefined ? found : joinLosses(found, current);
    if (current === undefined && !loss.hasCopies) this.#logLoss(loss);
    await this.#setLoss(loss);
  }

  /** Call it after a checkpoint, to forget the lines that are stored. */
  narrow(): Promise<void> {
    this.#contents = undefined;
    return this.#addLinesInMemory();
  }

  /** Call it before the first records of a segment are acknowledged. */
  noteSegment(lastSegment: number): Promise<void> {
    const unflushed = { lastSegment, contents: this.#contents };
    return this.#identity.update({ lastSegment, unflushed });
  }

  /** Ends the loss, because it is accepted or repaired. */
  clear(): Promise<void> {
    return this.#setLoss(undefined);
  }

  /** Call it if the other replicas may have lost the same lines. */
  async giveUpRepair(): Promise<void> {
    const loss = this.current;
    if (!loss?.hasCopies) return;
    this.#logLoss(loss);
    await this.#setLoss({ ...loss, hasCopies: false });
  }

  #boundLoss(): WalLoss | undefined {
    const { clock, limits } = this.#ingester.deps;
    const { hasCopies } = this;
    const { unflushed, lastSegment } = this.#identity.value;
    let nowMs = Math.ceil(clock.nowMs());
    // Other programs that write the WAL do not record the bounds.
    if (unflushed === undefined || unflushed.lastSegment !== lastSegment) {
      const leadMs = [SINGLE_TENANT, ...this.#ingester.tenants()].reduce(
        (max, tenant) => Math.max(max, limits.forTenant(tenant).creationGracePeriodMs),
        0,
      );
      return { fromMs: 0, throughMs: nowMs + leadMs, tenants: [], hasCopies };
    }
    if (unflushed.contents === undefined) return undefined;
    const { tenants, fromMs, leadMs } = unflushed.contents;
    // The clock may have been set back since the lines arrived.
    for (const { lastMs } of this.#ingester.listUnindexedChunks())
      nowMs = Math.max(nowMs, lastMs - leadMs);
    return { fromMs, throughMs: Math.max(fromMs, nowMs + leadMs), tenants, hasCopies };
  }

  #addLinesInMemory(): Promise<void> {
    const bounds = new Map<string, [firstMs: number, lastMs: number]>();
    for (const { stream, firstMs, lastMs } of this.#ingester.listUnindexedChunks()) {
      const range = bounds.getOrInsertComputed(stream.tenant, (): [number, number] => [
        firstMs,
        lastMs,
      ]);
      range[0] = Math.min(range[0], firstMs);
      range[1] = Math.max(range[1], lastMs);
    }
    for (const [tenant, [firstMs, lastMs]] of bounds) this.#widen(tenant, firstMs - 1, lastMs);
    return this.#save();
  }

  /** Returns whether the bounds have changed. */
  #widen(tenant: string, minMs: number, maxMs: number): boolean {
    const nowMs = Math.ceil(this.#ingester.deps.clock.nowMs());
    const before = this.#contents;
    let { tenants = [tenant], fromMs = Number.POSITIVE_INFINITY, leadMs = 0 } = before ?? {};
    if (tenants.length > 0 && !tenants.includes(tenant)) tenants = joinTenants(tenants, [tenant]);
    if (minMs < fromMs) {
      const marginMs = Math.max(MIN_MARGIN_MS, MARGIN_FRACTION * (nowMs - minMs));
      fromMs = Math.max(0, Math.floor(minMs - marginMs));
    }
    if (maxMs > nowMs + leadMs) leadMs = Math.ceil((1 + MARGIN_FRACTION) * (maxMs - nowMs));
    if (tenants === before?.tenants && fromMs === before.fromMs && leadMs === before.leadMs)
      return false;
    this.#contents = { tenants, fromMs, leadMs };
    return true;
  }

  #save(): Promise<void> {
    const unflushed = { lastSegment: this.#identity.value.lastSegment, contents: this.#contents };
    const saving = this.#identity.update({ unflushed }).then(() => {
      if (this.#saving === saving) this.#saving = undefined;
    });
    this.#saving = saving;
    return saving;
  }

  #setLoss(loss: WalLoss | undefined): Promise<void> {
    this.#ingester.deps.meter.gauge(LOSS_METRIC, loss === undefined ? 0 : 1);
    return this.#identity.update({ loss });
  }

  #logLoss({ fromMs, throughMs }: WalLoss): void {
    const text = "the damaged WAL may have lost lines: queries of their time range fail";
    this.#ingester.deps.logger.log("error", text, {
      from: new Date(fromMs).toISOString(),
      through: new Date(throughMs).toISOString(),
      hint: `accept the loss with ${ACCEPT_LOSS_COMMAND}`,
    });
  }
}

function joinLosses(a: WalLoss, b: WalLoss): WalLoss {
  return {
    fromMs: Math.min(a.fromMs, b.fromMs),
    throughMs: Math.max(a.throughMs, b.throughMs),
    tenants: joinTenants(a.tenants, b.tenants),
    hasCopies: a.hasCopies && b.hasCopies,
  };
}

/** An empty list stands for all tenants. */
function joinTenants(a: readonly string[], b: readonly string[]): string[] {
  const joined = [...new Set([...a, ...b])];
  return a.length === 0 || b.length === 0 || joined.length > MAX_TENANTS ? [] : joined;
}
