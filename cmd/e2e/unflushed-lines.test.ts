/** Tests that the commands which read a server's store also find its unflushed lines. */
import assert from "node:assert/strict";
import { readdir, readFile, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { BucketDeleteRequests } from "../../core/storage/deletes/bucket-request-store.ts";
import { openBucket } from "../library/library.ts";
import { runtime } from "../platform/runtime.ts";
import {
  flush,
  inFolder,
  lokits,
  pushLines,
  type RunningServer,
  startServer,
} from "../testing/process.ts";

const START = BigInt(Date.now() - 3_600_000) * 1_000_000n;
const QUERY = ["query", '{app="shop"}', "--limit=0", "-o", "raw"];

function push({ url }: RunningServer, ...numbers: number[]) {
  const lines = numbers.map(
    (number) => [START + BigInt(number) * 10n ** 9n, `line ${number}`] as const,
  );
  return pushLines(url, { app: "shop" }, lines);
}

async function read(cwd: string, ...location: string[]) {
  const { stdout, stderr, code } = await lokits([...QUERY, ...location], { cwd });
  assert.equal(code, 0, stderr);
  return (stdout.match(/\d+$/gm) ?? []).map(Number).sort();
}

/** Runs a server in `data` that has flushed lines 1 and 2, and holds 3 and 4. */
function withServer(run: (cwd: string, server: RunningServer) => Promise<void>, store?: string) {
  return inFolder(async (cwd) => {
    const flags = ["--data-dir=data", "--retention=30d", ...(store ? [`--store=${store}`] : [])];
    const server = await startServer(flags, { cwd });
    try {
      await push(server, 1, 2);
      await flush(server.url, join(cwd, store ?? "data/chunks"));
      await push(server, 3, 4);
      await run(cwd, server);
    } finally {
      await server.stop("SIGKILL");
    }
  });
}

for (const state of ["running", "killed"]) {
  test(`query, backup and migrate have the unflushed lines of a ${state} server`, () =>
    withServer(async (cwd, server) => {
      if (state === "killed") await server.stop("SIGKILL");
      await writeFile(join(cwd, "server.yaml"), "common: {path_prefix: data}\n");
      const locations = ["--store=data", "--store=data/chunks", "--config.file=server.yaml"];
      for (const [index, location] of locations.entries()) {
        assert.deepEqual(await read(cwd, location), [1, 2, 3, 4], location);
        const command = (index + Number(state === "killed")) % 2 ? "migrate" : "backup";
        const copied = await lokits(["compact", command, location, `--to=copy${index}`], { cwd });
        assert.equal(copied.code, 0, copied.stderr);
        if (command === "backup") assert.match(copied.stdout, /the backup is complete/);
        assert.deepEqual(await read(cwd, `--store=copy${index}`), [1, 2, 3, 4], location);
      }
      const verified = await lokits(["compact", "verify", "--store=copy0", "--grace=0s"], { cwd });
      assert.match(verified.stdout, /no problems found/);
    }));
}

test("a store outside the data directory is only called complete with --data-dir", () =>
  withServer(async (cwd) => {
    const backUp = (...flags: string[]) => lokits(["compact", "backup", ...flags], { cwd });
    const partial = await backUp("--store=bucket", "--to=partial");
    assert.doesNotMatch(partial.stdout, /complete/);
    assert.match(partial.stdout, /--data-dir/);
    const whole = await backUp("--store=bucket", "--data-dir=data", "--to=whole");
    assert.match(whole.stdout, /the backup is complete/);
    assert.deepEqual(await read(cwd, "--store=whole"), [1, 2, 3, 4]);
    for (const location of ["--store=data", "--data-dir=data"]) {
      const wrong = await backUp(location, "--to=wrong");
      assert.notEqual(wrong.code, 0);
      assert.match(wrong.stderr, /uses another store/);
    }
  }, "bucket"));

test("the library sees lines that arrive after it has opened the store", () =>
  withServer(async (cwd, server) => {
    const logs = await openBucket(join(cwd, "data"));
    await push(server, 5);
    assert.equal((await Array.fromAsync(logs.lines('{app="shop"}'))).length, 5);
  }));

test("unflushed lines stay hidden by a pending request, and by one that the server missed", () =>
  withServer(async (cwd, server) => {
    const params = new URLSearchParams({ query: '{app="shop"} |~ "2|3"', start: "1000000000" });
    const response = await fetch(`${server.url}/loki/api/v1/delete?${params}`, { method: "POST" });
    assert.equal(response.status, 204);
    await server.stop("SIGKILL");
    const assertHidden = async (name: string) => {
      assert.deepEqual(await read(cwd, "--store=data"), [1, 4]);
      for (const command of ["backup", "migrate"]) {
        await lokits(["compact", command, "--data-dir=data", `--to=${name}-${command}`], { cwd });
        assert.deepEqual(await read(cwd, `--store=${name}-${command}`), [1, 4], command);
      }
    };
    await assertHidden("pending");
    // A compactor that does not see the WAL processes the request.
    const objects = new DiskObjectStore(join(cwd, "data/chunks"));
    const requests = new BucketDeleteRequests({ ...runtime, objects, logger: NOOP_LOGGER });
    const { tenant, id, part } = (await requests.list())[0]!;
    const counts = { linesMatched: 0, linesRemoved: 0, chunksRemoved: 0, chunksRewritten: 0 };
    await requests.process(tenant, id, part, { ...counts, processedMs: Date.now() + 1000 });
    await lokits(["compact", "migrate", "--data-dir=data", "--to=processed"], { cwd });
    assert.ok(!(await read(cwd, "--store=processed")).includes(3));
    assert.ok((await read(cwd, "--store=processed")).includes(4));
  }));

test("a server that has moved keeps its delete requests, and refuses an outdated copy", () =>
  withServer(async (cwd, server) => {
    const migrate = () => lokits(["compact", "migrate", "--data-dir=data", "--to=bucket"], { cwd });
    const start = () =>
      startServer(["--data-dir=data", "--store=bucket", "--retention=30d"], { cwd });
    assert.match((await migrate()).stdout, /4 lines in, 4 lines out/);
    const params = new URLSearchParams({ query: '{app="shop"} |~ "2|3"', start: "1000000000" });
    await fetch(`${server.url}/loki/api/v1/delete?${params}`, { method: "POST" });
    await server.stop("SIGKILL");
    await assert.rejects(start(), /lacks some of the logs.*repeat lokits compact migrate/);
    assert.match((await migrate()).stdout, /0 lines in, 0 lines out; 1 delete request still/);

    const moved = await start();
    try {
      assert.deepEqual(await read(cwd, `--addr=${moved.url}`, "--since=24h", "--forward"), [1, 4]);
      const url = `${moved.url}/loki/api/v1/delete`;
      const [request] = await (await fetch(url)).json();
      await fetch(`${url}?request_id=${request.request_id}&force=true`, { method: "DELETE" });
    } finally {
      await moved.stop();
    }
    assert.deepEqual(await read(cwd, "--store=bucket"), [1, 2, 3, 4]);
    // Once a compactor has worked on the target, another copy could bring deleted lines back.
    await lokits(["compact", "--store=bucket"], { cwd });
    assert.match((await migrate()).stdout, /nothing to do/);
  }));

test("a damaged WAL fails a backup and a query", () =>
  withServer(async (cwd, server) => {
    await server.stop("SIGKILL");
    const wal = join(cwd, "data/wal");
    for (const name of (await readdir(wal)).filter((name) => /^\d+$/.test(name))) {
      const text = await readFile(join(wal, name), "latin1");
      await writeFile(join(wal, name), text.replace("line 3", "lime 3"), "latin1");
    }
    const backup = await lokits(["compact", "backup", "--data-dir=data", "--to=copy"], { cwd });
    assert.equal(backup.code, 1);
    assert.match(backup.stdout, /damaged {2}wal\//);
    const query = await lokits([...QUERY, "--store=data", "--strict"], { cwd });
    assert.equal(query.code, 1);
    assert.match(query.stderr, /the WAL is damaged/);
  }));

test("a shortened WAL fails a query, also after the server has replaced its files", () =>
  withServer(async (cwd, server) => {
    await server.stop("SIGKILL");
    const segment = join(cwd, "data/wal/00000001");
    await truncate(segment, (await stat(segment)).size - 5);
    for (const expected of [/00000001/, /accept-loss/]) {
      const query = await lokits([...QUERY, "--store=data"], { cwd });
      assert.equal(query.code, 1);
      assert.match(query.stderr, expected);
      await (await startServer(["--data-dir=data", "--retention=30d"], { cwd })).stop();
    }
  }));

test("compact takes the --data-dir and --retention of serve", () =>
  withServer(async (cwd, server) => {
    await server.stop("SIGKILL");
    const compact = (...flags: string[]) =>
      lokits(["compact", "--data-dir=data", ...flags], { cwd });
    const stdin = `${new Date(Date.now() - 10 * 86_400_000).toISOString()} 9\n`;
    await lokits(["ingest", "--label=app=shop", "--store=data", "-"], { cwd, stdin });
    assert.equal((await compact("--retention=20d", "--confirm")).code, 0);
    // Without the flag, the recorded period is neither applied nor forgotten.
    assert.equal((await compact()).code, 0);
    assert.equal((await compact("--retention=20d")).code, 0);
    assert.equal((await compact("--retention=5d")).code, 4);
    assert.deepEqual(await read(cwd, "--store=data"), [1, 2, 3, 4, 9]);
    assert.equal((await compact("--retention=5d", "--confirm")).code, 0);
    assert.deepEqual(await read(cwd, "--store=data"), [1, 2, 3, 4]);
  }));

test("a dry run of retention counts the unflushed lines of a data directory", () =>
  withServer(async (cwd, server) => {
    const stdin = `${new Date(Date.now() - 10 * 86_400_000).toISOString()} old\n`;
    await lokits(["ingest", "--label=app=old", `--addr=${server.url}`, "-"], { stdin });
    await server.stop("SIGKILL");
    const flags = ["--data-dir=data", "--retention=5d", "--dry-run", "--confirm"];
    assert.match((await lokits(["compact", ...flags], { cwd })).stdout, /retention: 1 line/);
  }));
