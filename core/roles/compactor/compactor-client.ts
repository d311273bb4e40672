/** The compactor as queriers and frontends of other processes know it. What it said is good for a while. */

import { Memo } from "../../cache/cache.ts";
import { DeleteFilter } from "../../deletes/filter.ts";
import type { DeleteFilters } from "../../deletes/filtered-source.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { CompactorWay } from "./compactor-ways.ts";

export interface CompactorClientParts {
  readonly way: CompactorWay;
  readonly clock: Clock;
  readonly search: ByteSearch;
  readonly journal: Journal;
}

interface Said {
  readonly generation: string;
  readonly filter: DeleteFilter | undefined;
  readonly problems: readonly string[];
  /** The last call failed. */
  readonly isStale?: boolean;
}

const NOTHING_HEARD: Said = {
  ...{ generation: "", filter: undefined },
  problems: ["the compactor does not answer: lines that are to be deleted may be shown"],
};

/** A delete request hides its lines after so long at the latest. */
const GOOD_MS = 15_000;
/** So long a query waits for a compactor that did not answer the last call. */
const PATIENCE_MS = 250;
const TENANTS_MAX = 10_000;

export class CompactorClient implements DeleteFilters {
  readonly #parts: CompactorClientParts;
  readonly #known = new Memo<{ said?: Promise<Said>; untilMs: number }>(TENANTS_MAX);

  constructor(parts: CompactorClientParts) {
    this.#parts = parts;
  }

  async of(tenant: Tenant): Promise<DeleteFilter | undefined> {
    return (await this.#said(tenant)).filter;
  }

  async problemsOf(tenant: Tenant): Promise<readonly string[]> {
    return (await this.#said(tenant)).problems;
  }

  /** Changes when deletes make answers void that were kept before. They are moments: of several tenants the latest. */
  async generation(tenants: readonly Tenant[]): Promise<string> {
    const all = await Promise.all(tenants.map((tenant) => this.#said(tenant)));
    return all.reduce((latest, { generation }) => (generation > latest ? generation : latest), "");
  }

  /** A compactor that is away or hangs ends no query: what it said last counts. */
  #said(tenant: Tenant): Promise<Said> {
    const { clock, journal } = this.#parts;
    const entry = this.#known.get(tenant, () => ({ untilMs: 0 }));
    const last = entry.said;
    if (last !== undefined && entry.untilMs > clock.ticksMs()) return last;
    const news = this.#ask(tenant).catch(async (err): Promise<Said> => {
      journal.log("warn", "compactor did not answer", { tenant, err });
      return { ...((await last) ?? NOTHING_HEARD), isStale: true };
    });
    const orStale = (old: Said) =>
      old.isStale ? Promise.race([news, clock.sleep(PATIENCE_MS).then(() => old)]) : news;
    entry.said = last?.then(orStale) ?? news;
    entry.untilMs = clock.ticksMs() + GOOD_MS;
    // Calls time out before the entry expires, so this replaces no newer result.
    void news.then(() => (entry.said = news));
    return entry.said;
  }

  /** The generation first: the requests are then no older than it says. */
  async #ask(tenant: Tenant): Promise<Said> {
    const { way, search } = this.#parts;
    const generation = await way.generation(tenant);
    const requests = (await way.deletes(tenant)).map(
      (wish, part) => ({ ...wish, tenant, part, status: "received" }) as const,
    );
    const filter = requests.length === 0 ? undefined : new DeleteFilter(requests, { search });
    return { generation, filter, problems: filter?.problems ?? [] };
  }
}
