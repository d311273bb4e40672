/** Finds the daemon and the certificates that the `docker` command would use. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

const SYSTEM_SOCKET = "/var/run/docker.sock";

/** Rootless Docker, Colima and Docker Desktop have no system socket, and name theirs in a context. */
export function findDefaultDaemon(): string {
  if (existsSync(SYSTEM_SOCKET)) return SYSTEM_SOCKET;
  const readJson = (...path: string[]) =>
    JSON.parse(readFileSync(join(getConfigFolder(), ...path), "utf8"));
  try {
    const name = process.env["DOCKER_CONTEXT"] || readJson("config.json").currentContext;
    const hash = createHash("sha256").update(name).digest("hex");
    return readJson("contexts/meta", hash, "meta.json").Endpoints.docker.Host || SYSTEM_SOCKET;
  } catch {
    // There is no context, so the source reports the missing socket.
    return SYSTEM_SOCKET;
  }
}

/** Returns the keys to add to `docker_sd_configs`. */
export function findDockerTls(host: string): object {
  if (!host.startsWith("tcp://") || !process.env["DOCKER_TLS_VERIFY"]) return {};
  const folder = process.env["DOCKER_CERT_PATH"] || getConfigFolder();
  const [ca_file, cert_file, key_file] = ["ca", "cert", "key"].map((name) =>
    join(folder, `${name}.pem`),
  );
  return { tls_config: { ca_file, cert_file, key_file } };
}

function getConfigFolder(): string {
  return process.env["DOCKER_CONFIG"] || join(homedir(), ".docker");
}
