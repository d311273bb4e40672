/** Names of stream labels. */
import { RESERVED } from "../../../core/logql/syntax/tokens.ts";
import { dataOf } from "./api.ts";
import type { Bounds } from "./time-range.ts";

/** Labels that agents give to all that they send, the likeliest last. */
const USUAL = ["host", "container", "namespace", "job", "app", "service_name"];

/** Those that a selector can name, the usual ones first. */
export async function labelNames(
  { start, end, query }: Bounds & { readonly query?: string },
  signal?: AbortSignal,
): Promise<string[]> {
  const names = (await dataOf<string[] | undefined>("labels", { start, end, query }, signal)) ?? [];
  return names
    .filter((name) => !name.startsWith("__") && !RESERVED.has(name))
    .sort((a, b) => USUAL.indexOf(b) - USUAL.indexOf(a));
}
