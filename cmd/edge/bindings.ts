/**
 * What a platform binds to a worker: texts and secrets by their names, and perhaps a bucket. Cloudflare gives them with
 * each request; Bun and Deno have an environment instead.
 */
import type { R2Bucket } from "../../adapters/objstore/r2/binding.ts";
import { BadRequest } from "../../core/model/errors.ts";

export type Bindings = Readonly<Record<string, unknown>>;

/** What came with a request, or the environment where that is something else. */
export function bindingsOf(given: unknown): Bindings {
  const own = typeof given === "object" && given !== null ? (given as Bindings) : {};
  const isOurs = Object.keys(own).some((name) => name.startsWith("LOKITS_"));
  return isOurs ? own : process.env;
}

/** Undefined for one that is not bound, or empty. */
export function textOf(bindings: Bindings, name: string): string | undefined {
  const value = bindings[name];
  return typeof value === "string" && value !== "" ? value : undefined;
}

/** Files that a configuration names are bindings of that name. */
export function readerOf(bindings: Bindings): (name: string) => Promise<string> {
  return async (name) => {
    const text = textOf(bindings, name);
    if (text === undefined)
      throw new BadRequest(`a worker has no files: bind a text named ${name}`);
    return text;
  };
}

export function bucketOf(bindings: Bindings): R2Bucket | undefined {
  const value = bindings["LOKITS_BUCKET"];
  return typeof value === "object" && value !== null ? (value as R2Bucket) : undefined;
}
