/**
 * Starts Cloudflare's workerd with its R2 simulator. Miniflare is large and few tests need it, so it
 * is not a dependency; `.ci/run` installs it.
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { R2Bucket } from "../../adapters/objstore/r2/binding.ts";

const MINIFLARE_DIR = join(homedir(), ".cache/lokits/miniflare/node_modules/miniflare");

export interface Workerd {
  readonly ready: Promise<URL>;
  getR2Bucket(name: string): Promise<R2Bucket>;
  dispose(): Promise<void>;
}

export interface WorkerdOptions {
  readonly modules: true | readonly { type: "ESModule"; path: string; contents: string }[];
  readonly script?: string;
  readonly compatibilityDate?: string;
  readonly compatibilityFlags?: readonly string[];
  /** Lets tests run cron triggers by requesting `/cdn-cgi/handler/scheduled?cron=…`. */
  readonly unsafeTriggerHandlers?: boolean;
  readonly bindings?: Readonly<Record<string, string>>;
  readonly inspectorPort?: number;
  readonly r2Buckets?: readonly string[];
}

/** The value for a test's `skip` option: a reason if Miniflare is missing, and false otherwise. */
export const WITHOUT_WORKERD = existsSync(MINIFLARE_DIR) ? false : "miniflare is not installed";

export async function startWorkerd(options: WorkerdOptions): Promise<Workerd> {
  const { Miniflare } = (await import(join(MINIFLARE_DIR, "dist/src/index.js"))) as {
    Miniflare: new (options: WorkerdOptions & { cf: false }) => Workerd;
  };
  // `cf: false` stops Miniflare from fetching geolocation data from Cloudflare.
  return new Miniflare({ ...options, cf: false });
}
