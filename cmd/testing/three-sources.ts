/** A server, a bucket and a file that hold the same logs, for the tests of a whole file. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before } from "node:test";
import { lokits, pushLines, type RunningServer, startServer } from "./process.ts";

export interface TestSources {
  readonly folder: string;
  readonly file: string;
  readonly store: readonly string[];
  /** Set once the tests have begun. */
  url: string;
}

/** Each line must contain its time. The server and the bucket label the lines `app="shop"`. */
export function useSources(lines: readonly (readonly [time: bigint, line: string])[]): TestSources {
  const folder = mkdtempSync(join(tmpdir(), "lokits-test-"));
  const file = join(folder, "shop.log");
  const sources = { folder, file, store: ["--store", join(folder, "bucket")], url: "" };
  let server: RunningServer;
  before(async () => {
    server = await startServer(["--data-dir", "data", "--retention", "0"], { cwd: folder });
    sources.url = server.url;
    await pushLines(server.url, { app: "shop" }, lines);
    writeFileSync(file, lines.map(([, line]) => `${line}\n`).join(""));
    await lokits(["ingest", file, "--label", "app=shop", ...sources.store]);
  });
  after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  return sources;
}
