/**
 * Hides the lines of requests that were pending when retention was turned off. Most such servers
 * never had a request, so a store that cannot be read gives their queries a note, not an error.
 */

import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { asNote } from "../../model/warnings.ts";
import type { ActiveDeletes } from "./active-deletes.ts";
import type { DeleteFilter } from "./filter.ts";
import type { DeleteFilters } from "./filtered-source.ts";

export class PausedDeletes implements DeleteFilters {
  readonly #active: ActiveDeletes;
  /** Why the last call of `getFilter` failed. */
  #failure: Unavailable | undefined;

  constructor(active: ActiveDeletes) {
    this.#active = active;
  }

  async getFilter(tenant: Tenant): Promise<DeleteFilter | undefined> {
    try {
      const filter = await this.#active.getFilter(tenant);
      this.#failure = undefined;
      return filter;
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      this.#failure = error;
      return undefined;
    }
  }

  async listProblems(tenant: Tenant): Promise<readonly string[]> {
    return this.#failure
      ? [asNote(this.#failure.message)]
      : await this.#active.listProblems(tenant);
  }
}
