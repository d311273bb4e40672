/** Retention and deletes in one table: which of its tenants must be gone through, and going through them. */
import type { Cutoffs } from "../deletes/cutoffs.ts";
import { parseFileName, type Table } from "../index/table.ts";
import { Unavailable } from "../model/errors.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Expired } from "./expire.ts";
import { expireTenant } from "./expire.ts";
import { readTenant } from "./index-set.ts";
import { listTable } from "./list-table.ts";
import { Marker } from "./marks.ts";
import type { OldestKept } from "./oldest.ts";
import type { TableFiles } from "./plan.ts";
import type { RetentionOptions } from "./retention-options.ts";
import { compactTable } from "./run.ts";

interface Wanted {
  readonly cutoffs: (tenant: Tenant) => Cutoffs;
  readonly withheld: (tenant: Tenant) => Cutoffs | undefined;
}

/** Who is told what the visits find. */
interface Visited {
  readonly oldest: OldestKept;
  visited(table: Table, tenant: Tenant, expired: Expired, spentMs: number): void;
}

export class TableVisit {
  readonly #options: RetentionOptions;
  readonly #table: Table;
  readonly #wanted: Wanted;
  readonly #run: Visited;

  constructor(options: RetentionOptions, table: Table, wanted: Wanted, run: Visited) {
    this.#options = options;
    this.#table = table;
    this.#wanted = wanted;
    this.#run = run;
  }

  async go(listed: TableFiles, known: readonly Tenant[]): Promise<void> {
    const { clock, retention, dryRun } = this.#options;
    const startMs = clock.ticksMs();
    const checkTime = () => {
      const spentMs = clock.ticksMs() - startMs;
      if (retention.tableTimeoutMs > 0 && spentMs > retention.tableTimeoutMs) {
        throw new Unavailable(
          `table took ${Math.round(spentMs)} ms, retention_table_timeout is ${retention.tableTimeoutMs} ms`,
        );
      }
    };
    let files = listed;
    let tenants = known;
    const isCompact = files.common.length === 0 && [...files.own.values()].every(isOne);
    if (!isCompact && !dryRun && tenants.some((tenant) => this.#isDue(tenant, files))) {
      files = await this.#compact();
      tenants = [...files.own.keys()];
    }
    for (const tenant of tenants) {
      checkTime();
      if (this.#isDue(tenant, files)) await this.#visit(tenant, files, checkTime);
      else {
        const { fromMs } = boundsOf(this.#table, files, tenant);
        if (fromMs === -Infinity) this.#run.oldest.unread(this.#table, files, tenant);
        else this.#run.oldest.kept(tenant, fromMs);
      }
    }
  }

  #isDue(tenant: Tenant, files: TableFiles): boolean {
    const { cutoffs, withheld } = this.#wanted;
    const latestMs = Math.max(cutoffs(tenant).latestMs, withheld(tenant)?.latestMs ?? -Infinity);
    if (this.#table.fromMs < latestMs) return true;
    const { fromMs, throughMs } = boundsOf(this.#table, files, tenant);
    return this.#options.deletes?.filterOf(tenant, fromMs, throughMs) !== undefined;
  }

  async #compact(): Promise<TableFiles> {
    const { store, prefix, journal } = this.#options;
    await compactTable({ ...this.#options, provesAll: false, table: this.#table.name });
    return await listTable(store, prefix, this.#table.name, journal);
  }

  async #visit(tenant: Tenant, files: TableFiles, checkTime: () => void): Promise<void> {
    const { clock } = this.#options;
    const { cutoffs } = this.#wanted;
    const startMs = clock.ticksMs();
    const table = this.#table;
    const own = files.own.get(tenant) ?? [];
    const reader = await readTenant({ table, tenant, common: files.common, own }, this.#options);
    if (reader === undefined) return;
    const withheld = this.#wanted.withheld(tenant);
    const marker = new Marker({ ...this.#options, store: this.#options.objects });
    const job = {
      table,
      tenant,
      own,
      reader,
      cutoffs: cutoffs(tenant),
      ...(withheld && { withheld: { cutoffs: withheld, losses: this.#options.withheld } }),
    };
    const expired = await expireTenant(job, { ...this.#options, marker, checkTime });
    this.#run.visited(table, tenant, expired, clock.ticksMs() - startMs);
  }
}

function isOne(files: readonly string[]): boolean {
  return files.length === 1;
}

/** The moments that a tenant's files claim in their names; where one does not, a chunk may be of any time. */
function boundsOf(
  table: Table,
  { own, common }: TableFiles,
  tenant: Tenant,
): { fromMs: number; throughMs: number } {
  let [fromMs, throughMs] = [Infinity, -Infinity];
  for (const key of own.get(tenant) ?? []) {
    const name = parseFileName(key.slice(key.lastIndexOf("/") + 1));
    if (name?.kind !== "compacted") return { fromMs: -Infinity, throughMs: Infinity };
    fromMs = Math.min(fromMs, name.fromMs);
    throughMs = Math.max(throughMs, name.throughMs);
  }
  if (common.length > 0) return { fromMs: -Infinity, throughMs: Infinity };
  return fromMs <= throughMs ? { fromMs, throughMs } : table;
}
