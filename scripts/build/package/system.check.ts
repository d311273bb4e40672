/**
 * Tests the archive, the Debian package and the container files by installing each in an empty
 * directory, and the image in a Docker engine. Run it with `npm run test:packages`.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { startPrivateHost, WITHOUT_PRIVATE_HOST } from "../../../cmd/agent/testing/private-host.ts";
import { VERSION } from "../../../cmd/platform/version.ts";
import { eventually, skipIfMissing } from "../../../cmd/testing/external-programs.ts";
import { TOOLS_DIR } from "../../integration/emulator.ts";
import { HOST } from "./executable.ts";
import { runTool, StagingDir } from "./files.ts";
import { asNobody, createDataFolder, listFiles, runSmokeTest, WITHOUT_ROOT } from "./smoke-test.ts";

const skip = WITHOUT_ROOT || skipIfMissing("dpkg-deb");
const out = new StagingDir();
before(() => {
  if (!skip)
    runTool([
      process.execPath,
      "scripts/build/package.ts",
      "archive",
      "deb",
      "container",
      ...(WITHOUT_PRIVATE_HOST ? [] : ["image", `--debs=${join(TOOLS_DIR, "image-debs")}`]),
      "--out",
      out.path,
    ]);
});
after(() => out[Symbol.dispose]());

test("the archived executable passes the smoke test and writes only to its data folder", {
  skip,
}, async () => {
  using stage = new StagingDir();
  runTool(["sha256sum", "--check", "SHA256SUMS"], out.path);
  runTool(["tar", "-xzf", join(out.path, `lokits-${VERSION}-${HOST}.tar.gz`)], stage.path);
  await runSmokeTest({
    lokits: [...asNobody(), join(stage.path, "lokits")],
    cwd: createDataFolder(stage),
  });
  const others = listFiles(stage.path).filter((name) => !name.startsWith("data/lokits-data/"));
  assert.deepEqual(others, ["LICENSE", "NOTICES", "lokits"]);
});

test("the Debian unit's command passes the smoke test, and a purge keeps the data", {
  skip,
}, async () => {
  using root = new StagingDir();
  const file = join(out.path, listFiles(out.path).find((name) => name.endsWith(".deb"))!);
  root.write("var/lib/dpkg/status", "");
  // The empty root has no libc or shell, so use the host's.
  const dpkg = [
    "dpkg",
    `--root=${root.path}`,
    "--log=/dev/null",
    "--force-script-chrootless",
    "--ignore-depends=libc6",
  ];
  runTool([...dpkg, "--install", file]);

  const unit = join(root.path, "usr/lib/systemd/system/lokits.service");
  const readUnitSetting = (name: string) =>
    new RegExp(`^${name}=(.*)$`, "m").exec(readFileSync(unit, "utf8"))![1]!;
  assert.equal(
    readUnitSetting("WorkingDirectory"),
    `/var/lib/${readUnitSetting("StateDirectory")}`,
  );
  if (!skipIfMissing("systemd-analyze"))
    runTool([
      "systemd-analyze",
      "verify",
      `--root=${root.path}`,
      "--recursive-errors=no",
      "--man=no",
      unit,
    ]);
  // Imitate systemd: load the environment file and run the unit's command. `$0` is the installation
  // root.
  const start = `. "$0${readUnitSetting("EnvironmentFile")}"; exec "$0"${readUnitSetting("ExecStart")} "$@"`;
  await runSmokeTest({
    lokits: [...asNobody(), join(root.path, "usr/bin/lokits")],
    serve: [...asNobody(), "sh", "-c", start, root.path],
    cwd: createDataFolder(root, readUnitSetting("WorkingDirectory")),
  });

  const data = listFiles(root.path).filter((name) => name.startsWith("var/lib/lokits/"));
  assert.ok(data.length > 0);
  // Simulate the link that `systemctl enable` creates.
  root.write(`etc/systemd/system/${readUnitSetting("WantedBy")}.wants/lokits.service`, "");
  runTool([...dpkg, "--purge", "lokits"]);
  assert.deepEqual(
    listFiles(root.path).filter((name) => !name.startsWith("var/lib/dpkg/")),
    data,
  );
});

test("the Dockerfile's commands pass the smoke test with only the image's files", {
  skip,
}, async (t) => {
  using root = new StagingDir();
  const folder = join(out.path, `container-${HOST}`);
  const dockerfile = readFileSync(join(folder, "Dockerfile"), "utf8");
  const readInstruction = (start: string) =>
    new RegExp(`^${start} (.*)$`, "m").exec(dockerfile)![1]!;
  const readExecForm = (start: string) => JSON.parse(readInstruction(start)) as string[];
  // The last argument of COPY is the destination.
  for (const name of readInstruction("COPY").split(" ").slice(0, -1))
    assert.ok(existsSync(join(folder, name)), name);
  runTool(["sh", join(folder, "make-root.sh"), root.path]);

  // Mount /proc and /dev/urandom as a container engine would. The mounts disappear when the process
  // exits.
  root.write("dev/urandom", "");
  const mounts =
    'mount -t proc proc "$0/proc" && mount --bind /dev/urandom "$0/dev/urandom" && exec "$@"';
  const unshareArgs = ["--mount", "sh", "-c", mounts, root.path];
  if (spawnSync("unshare", [...unshareArgs, "true"]).status !== 0)
    return t.skip("mounting is not permitted");
  const inContainer = [
    "unshare",
    ...unshareArgs,
    "chroot",
    `--userspec=${readInstruction("USER")}`,
    root.path,
  ];
  const imageFiles = listFiles(root.path);
  await runSmokeTest({
    lokits: [...inContainer, "/usr/bin/lokits"],
    serve: [...inContainer, ...readExecForm("ENTRYPOINT"), ...readExecForm("CMD")],
    health: [...inContainer, ...readExecForm("HEALTHCHECK .* CMD")],
    cwd: root.path,
  });
  // The server may create files only in the volume that the compose file mounts.
  const [, volume] = /"logs:\/(.*)"/.exec(readFileSync(join(folder, "compose.yaml"), "utf8"))!;
  assert.deepEqual(
    listFiles(root.path).filter((name) => !name.startsWith(`${volume}/`)),
    imageFiles,
  );
});

test("on a private host: the image stores a push in its volume, and a new container finds it", {
  skip: skip || WITHOUT_PRIVATE_HOST,
}, async () => {
  using stage = new StagingDir();
  await using host = await startPrivateHost(stage.path);
  const { docker } = host;
  await docker("load", "--input", convertForDocker(stage, "lokits:test"));
  stage.write("shared/shop.log", "it works\n");
  const volumes = ["--volume=logs:/lokits-data", `--volume=${stage.path}/shared:/shared:ro`];
  const withContainer = async (name: string, ...command: string[]) => {
    await docker("run", "--detach", `--name=${name}`, "--network=none", ...volumes, "lokits:test");
    await eventually(() => docker("exec", name, "lokits", "serve", "-health"), 600);
    const output = await docker("exec", name, "lokits", ...command);
    await docker("stop", "--time=120", name);
    assert.equal(await docker("inspect", "--format={{.State.ExitCode}}", name), "0");
    return output;
  };
  await withContainer("first", "ingest", "/shared/shop.log", "--label", "app=shop");
  assert.equal(await withContainer("second", "query", '{app="shop"}', "-o", "raw"), "it works");
});

/** Docker 20.10 loads an OCI archive only with a manifest in its own format. Returns the new path. */
function convertForDocker(stage: StagingDir, tag: string): string {
  const folder = createDataFolder(stage, "layout");
  runTool(["tar", "-xf", join(out.path, `lokits-${VERSION}.oci.tar`)], folder);
  const read = (name: string) => JSON.parse(readFileSync(join(folder, name), "utf8"));
  const toPath = ({ digest }: { digest: string }) => `blobs/${digest.replace(":", "/")}`;
  const index = read(toPath(read("index.json").manifests[0]));
  const { config, layers } = read(toPath(index.manifests[0]));
  const manifest = [{ Config: toPath(config), RepoTags: [tag], Layers: layers.map(toPath) }];
  writeFileSync(join(folder, "manifest.json"), JSON.stringify(manifest));
  runTool(["tar", "-cf", "../lokits.tar", "."], folder);
  return join(stage.path, "lokits.tar");
}
