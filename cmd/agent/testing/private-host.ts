/**
 * Runs Debian's Docker engine and journald with their own mounts, network and processes. They are
 * reached only through sockets in a temporary folder, and leave nothing on the machine.
 */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";

/** `.ci/run` unpacks the packages here, because installing them would start a daemon. */
const TOOLS = join(homedir(), ".cache/lokits/docker");
const NAMESPACES = ["--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"];

export const WITHOUT_PRIVATE_HOST =
  (!existsSync(`${TOOLS}/usr/sbin/dockerd`) && "there is no Docker engine") ||
  (spawnSync("unshare", [...NAMESPACES, "true"]).status !== 0 && "namespaces are not permitted");

const START_SCRIPT = String.raw`set -e
for folder in /run /var/log /var/lib /dev/shm /opt; do mount -t tmpfs none $folder; done
mkdir -p /run/etc /run/etc-work /run/systemd/journal /var/log/journal
mount -t overlay none -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work /etc
# crun does not support the hybrid layout of control groups, and the others must stay as they are.
if mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
for folder in $(awk '$3 ~ /^cgroup/ {print $2}' /proc/mounts); do mount -o remount,bind,ro $folder; done

rm -f /etc/machine-id
echo 0123456789abcdef0123456789abcdef > /etc/machine-id
printf '%s\n' [Journal] ReadKMsg=no Audit=no ForwardToSyslog=no ForwardToWall=no RateLimitBurst=0 \
  Storage=persistent SystemMaxFileSize=1M SystemKeepFree=0 > /etc/systemd/journald.conf
mount --bind journal /var/log/journal
mount --bind journald /run/systemd/journal
touch /run/systemd/journal/flushed
/lib/systemd/systemd-journald &

export LD_LIBRARY_PATH=$(echo "$TOOLS"/lib/*-linux-gnu "$TOOLS"/usr/lib/*-linux-gnu | tr ' ' :)
printf '#!/bin/sh\nLD_LIBRARY_PATH=%s exec crun --cgroup-manager=disabled "$@"\n' "$LD_LIBRARY_PATH" > /run/runtime
chmod +x /run/runtime
echo '{"runtimes": {"plain": {"path": "/run/runtime"}}, "default-runtime": "plain"}' > /run/daemon.json
dockerd --config-file=/run/daemon.json -H "unix://$PWD/engine.sock" --data-root="$PWD/engine" --storage-driver=vfs \
  --bridge=none --iptables=false --ip6tables=false --ip-forward=false`;

interface PrivateHost extends AsyncDisposable {
  readonly dockerSocket: string;
  /** A datagram socket for syslog messages, which journald stores in the folder's `journal`. */
  readonly syslogSocket: string;
  docker(...args: string[]): Promise<string>;
  /** Starts a shell script in a container, which has the folder's `shared` at `/shared`. */
  runContainer(name: string, script: string, ...flags: string[]): Promise<unknown>;
}

export async function startPrivateHost(folder: string): Promise<PrivateHost> {
  for (const name of ["journal", "journald", "shared", "image/bin"])
    mkdirSync(join(folder, name), { recursive: true });
  const PATH = `${TOOLS}/usr/bin:${TOOLS}/usr/sbin:/usr/sbin:${process.env["PATH"]}`;
  const env = { PATH, TOOLS, DOCKER_CONFIG: join(folder, "client") };
  const daemons = spawn("unshare", [...NAMESPACES, "sh", "-c", START_SCRIPT], {
    cwd: folder,
    env,
    stdio: ["ignore", "ignore", "pipe"],
  });
  let output = "";
  daemons.stderr.on("data", (chunk) => (output += chunk));
  // Every daemon holds the pipe, so it closes when all of them have ended.
  const closed = once(daemons, "close");
  const stop = async () => {
    daemons.kill("SIGKILL");
    await closed;
  };
  const dockerSocket = join(folder, "engine.sock");
  const syslogSocket = join(folder, "journald/dev-log");
  const run = async (program: string, args: string[]) =>
    (await promisify(execFile)(program, args, { cwd: folder, env })).stdout.trim();
  const docker = (...args: string[]) =>
    run(`${TOOLS}/usr/bin/docker`, [`--host=unix://${dockerSocket}`, ...args]);
  try {
    await until("the daemons have started", () => {
      if (daemons.exitCode !== null) throw new Error(output);
      return existsSync(dockerSocket) && existsSync(syslogSocket);
    });
    copyFileSync(`${TOOLS}/bin/busybox`, join(folder, "image/bin/busybox"));
    for (const name of ["awk", "rm", "sleep"])
      symlinkSync("busybox", join(folder, "image/bin", name));
    await run("tar", ["-C", "image", "-cf", "image.tar", "."]);
    await docker("import", "image.tar", "localhost/box");
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    dockerSocket,
    syslogSocket,
    docker,
    runContainer: (name, script, ...flags) => {
      writeFileSync(join(folder, `shared/${name}.sh`), script);
      const common = [`--name=${name}`, "--network=none", `--volume=${folder}/shared:/shared`];
      const command = ["localhost/box", "/bin/busybox", "sh", `/shared/${name}.sh`];
      return docker("run", "--detach", ...common, ...flags, ...command);
    },
    [Symbol.asyncDispose]: stop,
  };
}
