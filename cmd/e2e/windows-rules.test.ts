/** Imposes the file rules of Windows on Linux, with a library that wraps the C library's calls. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { flush, inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const ROOT = join(import.meta.dirname, "../..");
const INVALID_PATH = /[<>:"|?*\\]|[. ](?:\/|$)|(?:^|\/)(?:con|prn|aux|nul|com\d|lpt\d)(?:[./]|$)/i;

const RULES = String.raw`
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fail(int code) { errno = code; return -1; }
static int is_read_only(int fd) { return (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY; }
static int is_invalid(const char *path) { return strpbrk(path, "<>:\"|?*") != NULL; }

/* Whether this process has opened the path, or a file below it. */
static int is_open(const char *path) {
  char real[4096], name[32], target[4096];
  if (!realpath(path, real)) return 0;
  ssize_t length = strlen(real);
  for (int fd = 0; fd < 256; fd++) {
    sprintf(name, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(name, target, sizeof target);
    if (size >= length && !memcmp(target, real, length) && (size == length || target[length] == '/'))
      return 1;
  }
  return 0;
}

int fsync(int fd) { return is_read_only(fd) ? fail(EPERM) : syscall(SYS_fsync, fd); }
int fdatasync(int fd) { return fsync(fd); }
int link(const char *from, const char *to) {
  return is_invalid(to) ? fail(EINVAL) : linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}
int rename(const char *from, const char *to) {
  static int calls;
  if (is_invalid(to)) return fail(EINVAL);
  /* The first call meets a virus scanner, which briefly opens new files. */
  if (calls++ == 0 || is_open(from) || is_open(to)) return fail(EPERM);
  return renameat(AT_FDCWD, from, AT_FDCWD, to);
}`;

const skip = process.platform !== "linux" || Bun.which("cc") === null;

test("Windows can check out every file of the repository", () => {
  const listing = execFileSync("git", ["ls-files", "-z"], { cwd: ROOT, encoding: "utf8" });
  assertValidPaths(listing.split("\0"));
});

test("ingest and compact work under the file rules of Windows", { skip }, async () => {
  await underWindowsRules(async (cwd, env) => {
    const run = async (...args: string[]) => {
      const result = await lokits([...args, "--store", "store"], { cwd, env });
      assert.equal(result.code, 0, result.stderr);
      return result.stdout;
    };
    await writeFile(join(cwd, "app.log"), "a line\n");
    await run("ingest", "--label", "app=a", "app.log");
    await run("compact");
    assert.equal(await run("query", '{app="a"}', "-o", "raw"), "a line\n");
  });
});

test("a server stores, checkpoints and replays under the rules of Windows", { skip }, async () => {
  await underWindowsRules(async (cwd, env) => {
    const start = () => startServer(["-ingester.checkpoint-duration=1s"], { cwd, env });
    const time = BigInt(Date.now()) * 1_000_000n;
    let server = await start();
    try {
      await pushLines(server.url, { app: "a" }, [[time, "stored"]]);
      await flush(server.url, join(cwd, "lokits-data/chunks"));
      await pushLines(server.url, { app: "a" }, [[time + 1n, "replayed"]]);
      await until("a checkpoint is complete", async () =>
        (await readdir(join(cwd, "lokits-data/wal"))).some((name) =>
          /^checkpoint\.\d+$/.test(name),
        ),
      );
      await server.stop("SIGKILL");
      assert.doesNotMatch(server.log(), /EPERM|EINVAL/);
      server = await start();
      const query = ["query", '{app="a"}', "--addr", server.url, "--forward", "-o", "raw"];
      assert.equal((await lokits(query)).stdout, "stored\nreplayed\n");
    } finally {
      await server.stop();
    }
  });
});

function underWindowsRules(
  run: (folder: string, env: Record<string, string>) => Promise<void>,
): Promise<void> {
  return inFolder(async (folder) => {
    const library = join(folder, "rules.so");
    execFileSync("cc", ["-shared", "-fPIC", "-o", library, "-x", "c", "-"], { input: RULES });
    await run(folder, { LD_PRELOAD: library });
    assertValidPaths(await readdir(folder, { recursive: true }));
  });
}

function assertValidPaths(paths: readonly string[]): void {
  assert.deepEqual(
    paths.filter((path) => INVALID_PATH.test(path)),
    [],
  );
  const folded = new Set(paths.map((path) => path.toLowerCase()));
  assert.equal(folded.size, paths.length, "some paths differ only in case");
}
