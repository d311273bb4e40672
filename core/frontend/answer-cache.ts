/** Whole answers of queriers about times that get no lines any more: labels, series, sizes and volumes. */
import { fromUtf8, utf8 } from "../bytes/text.ts";
import type { Cache } from "../ports/cache.ts";
import { type Asking, type Params, type QuerierApi, queryOf } from "./querier-api.ts";

/** Loki's frontends keep theirs in another form: both may use one memcached. */
const PREFIX = "lokits-answer:1:";

export interface Question {
  readonly path: string;
  readonly params: Params;
}

/** Asks queriers unless the cache knows. An answer that had to do without something is not kept. */
export async function knownOrAsked<T>(
  { path, params }: Question,
  asking: Asking,
  { api, cache }: { readonly api: QuerierApi; readonly cache: Cache },
): Promise<T> {
  const { tenants, generation } = asking;
  const key = `${PREFIX}${tenants.join("|")} ${generation?.number} ${path}?${queryOf(params)}`;
  const known = await readJson<T>(cache, key);
  if (known !== undefined) return known;
  const answer = await api.get<T & { readonly warnings?: readonly string[] }>(path, params, asking);
  if (!answer.warnings?.length && generation?.isAgreed !== false)
    void cache.put(key, utf8(JSON.stringify(answer)));
  return answer;
}

async function readJson<T>(cache: Cache, key: string): Promise<T | undefined> {
  const [bytes] = await cache.get([key]);
  try {
    return bytes && (JSON.parse(fromUtf8(bytes)) as T);
  } catch {
    // Whatever it is, it is no answer.
    return undefined;
  }
}
