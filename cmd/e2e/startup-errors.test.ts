/** Tests that a server that cannot start names the responsible setting and exits. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdir, readdir, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const BASE_CONFIG = `common: {path_prefix: data, storage: {filesystem: {chunks_directory: data/chunks}}}
schema_config:
  configs:
    - {from: 2020-10-24, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;

const ANY_PORT = "-server.http-listen-port=0";

const nowNs = () => BigInt(Date.now()) * 1_000_000n;

test("a server that cannot listen leaves unlisted parts, which may be another process's", async () => {
  await inFolder(async (cwd) => {
    const parts = join(cwd, "lokits-data/wal/parts");
    await mkdir(parts, { recursive: true });
    await writeFile(join(parts, "00000000.0"), "lines");
    const other = createServer().listen(0, "127.0.0.1");
    try {
      await once(other, "listening");
      const { port } = other.address() as AddressInfo;
      const address = ["-server.http-listen-address=127.0.0.1", `-server.http-listen-port=${port}`];
      assert.equal((await lokits(["serve", ...address], { cwd })).code, 1);
      assert.deepEqual(await readdir(parts), ["00000000.0"]);
    } finally {
      other.close();
    }
  });
});

test("a second server on the same WAL fails to start, and the first keeps running", async () => {
  await inFolder(async (cwd) => {
    const first = await startServer([], { cwd });
    await pushLines(first.url, { app: "a" }, [[nowNs(), "before"]]);
    const second = await lokits(["serve", ANY_PORT], { cwd });
    assert.equal(second.code, 1);
    // The second server must not have added a WAL segment.
    assert.deepEqual((await readdir(join(cwd, "lokits-data/wal"))).sort(), [
      "00000000",
      "00000000.acked",
      "checkpoint.999999999",
      "identity.json",
      "lokits.lock",
    ]);
    assert.match(
      second.stderr,
      /level=error .*ingester\.wal\.dir .*lokits-data\/wal is in use by another/,
    );
    await pushLines(first.url, { app: "a" }, [[nowNs(), "after"]]);
    // `stop` returns -1 for a process that a signal killed.
    assert.equal(await first.stop("SIGKILL"), -1);
    const third = await startServer([], { cwd });
    const query = ["query", '{app="a"}', "--addr", third.url, "--forward", "-o", "raw"];
    assert.equal((await lokits(query)).stdout, "before\nafter\n");
    assert.equal(await third.stop(), 0);
  });
});

test("a port in use is reported with its setting", async () => {
  await inFolder(async (cwd) => {
    const { url, stop } = await startServer([], { cwd });
    const { port } = new URL(url);
    const other = ["serve", `-server.http-listen-port=${port}`, "-ingester.wal-dir=other"];
    const { code, stderr } = await lokits(other, { cwd });
    assert.equal(code, 1);
    assert.match(stderr, new RegExp(`level=error .*server\\.http_listen_port ${port}, .*in use`));
    await stop();
  });
});

test("an invalid WAL directory is reported with its setting, in the configured log format", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "file"), "");
    const args = ["serve", ANY_PORT, "-ingester.wal-dir=file/wal", "-log.format=json"];
    const { code, stderr } = await lokits(args, { cwd });
    assert.equal(code, 1);
    const logged = JSON.parse(stderr.trim().split("\n").at(-1)!);
    assert.equal(logged.level, "error");
    assert.match(logged.err, /^ingester\.wal\.dir file\/wal: ENOTDIR/);
  });
});

test("an invalid chunk directory is reported with its setting", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "file"), "");
    const args = ["serve", ANY_PORT, "-common.storage.filesystem.chunk-directory=file/chunks"];
    const { code, stderr } = await lokits(args, { cwd });
    assert.equal(code, 1);
    assert.match(
      stderr,
      /level=error .*storage_config\.filesystem\.directory file\/chunks: ENOTDIR/,
    );
  });
});

test("a missing file is reported with its setting, also by -verify-config", async () => {
  await inFolder(async (cwd) => {
    const config = `${BASE_CONFIG}runtime_config: {file: no.yaml}\n`;
    await writeFile(join(cwd, "c.yaml"), config);
    const start = ["serve", ANY_PORT, "-config.file=c.yaml"];
    const started = await lokits(start, { cwd });
    assert.equal(started.code, 1);
    assert.match(started.stderr, /level=error .*runtime_config\.file: ENOENT.*no\.yaml/);
    const verified = await lokits([...start, "-verify-config"], { cwd });
    // This is only a warning, because the file may exist on the server's host.
    assert.equal(verified.code, 0);
    assert.match(verified.stderr, /a start would fail: runtime_config\.file: ENOENT.*no\.yaml/);
  });
});

test("a mismatched TLS key is reported with its file, also by -verify-config", async () => {
  await inFolder(async (cwd) => {
    for (const name of ["a", "b"]) {
      const opensslArgs = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.crt -subj /CN=${name}`;
      execFileSync("openssl", opensslArgs.split(" "), { cwd, stdio: "ignore" });
    }
    const tls = "http_tls_config: {cert_file: a.crt, key_file: b.key}";
    const auth = 'auth: {tokens: [{name: x, token_file: no.token, read: ["*"]}]}';
    await writeFile(join(cwd, "c.yaml"), `server: {${tls}}\n${BASE_CONFIG}`);
    await writeFile(join(cwd, "d.yaml"), `${auth}\n${BASE_CONFIG}`);
    const logged = async (...extraArgs: string[]) =>
      (await lokits(["serve", ANY_PORT, ...extraArgs], { cwd })).stderr;
    const keyMismatch =
      /server\.http_tls_config \(cert_file a\.crt, key_file b\.key\): the key does not match the certificate/;
    assert.match(await logged("-config.file=c.yaml"), keyMismatch);
    assert.match(await logged("-config.file=c.yaml", "-verify-config"), keyMismatch);
    assert.match(
      await logged("-config.file=d.yaml", "-verify-config"),
      /a start would fail: auth: ENOENT.*no\.token/,
    );
  });
});

test("startup fails if the data directory is a file", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "lokits-data"), "");
    const { code, stderr } = await lokits(["serve", ANY_PORT], { cwd });
    assert.equal(code, 1);
    assert.match(stderr, /level=error .*lokits-data/);
  });
});

test("-verify-config finds startup problems without creating files", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "c.yaml"), BASE_CONFIG);
    await writeFile(join(cwd, "file"), "");
    const before = await readdir(cwd);
    const verify = ["serve", "-config.file=c.yaml", "-verify-config"];
    const store = ["-compactor.retention-enabled", "-compactor.delete-request-store=foo"];
    for (const [flags, logged] of [
      [["-ingester.wal-dir=file/wal"], /ingester\.wal\.dir file\/wal: ENOTDIR/],
      [["-common.storage.filesystem.chunk-directory=file"], /filesystem\.directory file: ENOTDIR/],
      [store, /Unrecognized storage client foo/],
    ] as const) {
      const { code, stderr } = await lokits([...verify, ...flags], { cwd });
      assert.equal(code, 1, stderr);
      assert.match(stderr, logged);
      assert.match(stderr, /level=error .*a start would fail: /);
    }
    assert.equal((await lokits(verify, { cwd })).code, 0);
    assert.deepEqual(await readdir(cwd), before);
  });
});
