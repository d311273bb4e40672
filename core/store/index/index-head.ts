/**
 * The index of what this process has stored and not yet uploaded an index file for. Built into one
 * multi-tenant file a table, as Loki's ingesters do, and queryable until that file is in the store.
 */

import { type Table, tablesFor, withTenant } from "../../index/table.ts";
import { IndexWriter } from "../../index/writer.ts";
import { labelValue, sameLabels } from "../../labels/labels.ts";
import type { CompiledMatcher } from "../../labels/matcher.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import { indexVersionOf, type Schema, type SchemaPeriod } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";

export interface HeadSeries {
  readonly tenant: Tenant;
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly chunks: ChunkRef[];
}

/** Series of one table by tenant and fingerprint; more than one under a fingerprint only after a collision. */
interface OpenTable {
  readonly table: Table;
  readonly series: Map<Tenant, Map<bigint, HeadSeries[]>>;
}

/** A table's part of what was stored, as a file of ours. */
export interface LeavingFile {
  readonly table: Table;
  readonly bytes: Uint8Array;
}

export class IndexHead {
  readonly #schema: Schema;
  readonly #owns: (period: SchemaPeriod) => boolean;
  #tables = new Map<string, OpenTable>();
  /** What is being uploaded: gone from the open tables, not yet in the store. */
  #leaving = new Map<string, OpenTable>();

  /** Tables of periods that it does not own are another bucket's. */
  constructor(schema: Schema, owns: (period: SchemaPeriod) => boolean = () => true) {
    this.#schema = schema;
    this.#owns = owns;
  }

  /** Adds a chunk to every table of its own that the chunk's time touches; gives back how many these are. */
  add(entry: { tenant: Tenant; labels: Labels; fingerprint: bigint; ref: ChunkRef }): number {
    const { fromMs, throughMs } = entry.ref;
    const tables = tablesFor(this.#schema, fromMs, throughMs);
    const own = tables.filter(({ period }) => this.#owns(period));
    for (const table of own) addTo(this.#tables, table, entry);
    return own.length;
  }

  /** Series of a tenant in the tables asked for; the refs are not narrowed by time. */
  *select(
    tenant: Tenant,
    matchers: readonly CompiledMatcher[],
    wanted: (table: string) => boolean,
  ): Generator<HeadSeries> {
    for (const tables of [this.#tables, this.#leaving]) {
      for (const [name, { series: all }] of tables) {
        if (!wanted(name)) continue;
        for (const list of all.get(tenant)?.values() ?? []) {
          for (const series of list) {
            if (matchers.every((matcher) => matcher.test(labelValue(series.labels, matcher.name))))
              yield series;
          }
        }
      }
    }
  }

  /** Takes all tables out for upload. They stay queryable until `done` or `failed` is called. */
  leave(): { files: LeavingFile[]; done: () => void; failed: () => void } {
    const leaving = this.#tables;
    this.#tables = new Map();
    this.#leaving = leaving;
    return {
      files: [...leaving.values()].map((open) => ({ table: open.table, bytes: build(open) })),
      done: () => {
        this.#leaving = new Map();
      },
      failed: () => {
        this.#leaving = new Map();
        for (const { table, series: all } of leaving.values()) {
          for (const list of all.values()) {
            for (const { tenant, labels, fingerprint, chunks } of [...list.values()].flat()) {
              for (const ref of chunks)
                addTo(this.#tables, table, { tenant, labels, fingerprint, ref });
            }
          }
        }
      },
    };
  }
}

function build({ table, series }: OpenTable): Uint8Array {
  const writer = new IndexWriter({ version: indexVersionOf(table.period) });
  for (const list of series.values()) {
    for (const { tenant, labels, fingerprint, chunks } of [...list.values()].flat()) {
      writer.add(withTenant(labels, tenant), fingerprint, chunks);
    }
  }
  return writer.finish();
}

function addTo(
  tables: Map<string, OpenTable>,
  table: Table,
  {
    tenant,
    labels,
    fingerprint,
    ref,
  }: { tenant: Tenant; labels: Labels; fingerprint: bigint; ref: ChunkRef },
): void {
  let open = tables.get(table.name);
  if (open === undefined) tables.set(table.name, (open = { table, series: new Map() }));
  let byFingerprint = open.series.get(tenant);
  if (byFingerprint === undefined) open.series.set(tenant, (byFingerprint = new Map()));
  let list = byFingerprint.get(fingerprint);
  if (list === undefined) byFingerprint.set(fingerprint, (list = []));
  let series = list.find((known) => sameLabels(known.labels, labels));
  if (series === undefined) list.push((series = { tenant, labels, fingerprint, chunks: [] }));
  series.chunks.push(ref);
}
