/** The banner that `lokits serve` prints when it starts with the default setup. */
import { existsSync, fstatSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { readCollectSources } from "../../../core/config/collect-sources.ts";
import type { Config } from "../../../core/config/config.ts";
import { acceptsJwt, hasAuthentication } from "../../../core/config/validate-auth.ts";
import { AT_EVERY_LEVEL } from "../../../core/ports/logger.ts";
import type { App } from "../../server/app.ts";
import type { AppSettings } from "../../server/config.ts";

/**
 * Prints the server's URL and data directory, and example commands for pushing and querying a first
 * line.
 */
export function printBanner(app: App, { dataDir, storage, loaded }: AppSettings): void {
  const { url } = app;
  const { folder, remote, name } = storage.stores[0]!;
  const storeLine =
    folder === resolve(dataDir, "chunks")
      ? ""
      : `\nChunks and index are in ${folder ?? remote ?? name}`;
  const link = getPrintableLink(app) ?? `${url}/`;
  const webUiLine = loaded.config.bool("page.enabled") ? `\n  Web UI:\n    ${link}` : "";
  // This is the CLI's default address, which needs no flag.
  const address = url === "http://127.0.0.1:3100" ? "" : ` --addr ${url}`;
  const access = accessOptions(loaded.config);
  // Collect the names of the shell variables in the flags, such as TOKEN.
  const variables = access.lokits.match(/(?<=\$)\w+/g);
  const hint = variables ? ` (set ${variables.join(", ")} first)` : "";
  if (loaded.readOnlyFolder !== undefined) {
    console.error(`lokits listens on ${url} and only reads ${folder ?? remote ?? name}
${webUiLine}
  List the labels${hint}:
    ${commandName()} labels --since 24h${address}${access.lokits}
  Compare your dashboards and alerts (set GRAFANA_TOKEN first):
    ${commandName()} compare --reference LOKI_URL --grafana GRAFANA_URL${address}${access.lokits}
`);
    return;
  }
  const sources = readCollectSources(loaded.config).map((source) => source.name);
  if (sources.length > 0) {
    console.error(`lokits listens on ${url} and keeps its data in ${dataDir}${storeLine}
It collects ${sources.join(", ")}
${webUiLine}
  Show the latest lines${hint}:
    ${commandName()} query '{job=~".+"}'${address}${access.lokits}
`);
    return;
  }
  console.error(`lokits listens on ${url} and keeps its data in ${dataDir}${storeLine}
${webUiLine}
  Send a line${hint}:
    curl${access.curl} -H 'Content-Type: application/json' ${url}/loki/api/v1/push -d \\
      "{\\"streams\\":[{\\"stream\\":{\\"app\\":\\"hello\\"},\\"values\\":[[\\"$(date +%s%N)\\",\\"it works\\"]]}]}"
  Find it:
    ${commandName()} query '{app="hello"}'${address}${access.lokits}
`);
}

/** Gives the owner's link to a server that prints no banner. */
export function logOwnerLink(app: App, { loaded }: AppSettings): void {
  const link = getPrintableLink(app);
  if (link !== undefined && loaded.config.bool("page.enabled"))
    app.logger.log("info", "open this link to sign in to the web UI", { link }, AT_EVERY_LEVEL);
}

/** The link is a credential, so it is kept out of a file that other accounts can read. */
function getPrintableLink({ ownerLink }: App): string | undefined {
  if (ownerLink === undefined || process.platform === "win32") return ownerLink;
  const output = fstatSync(2);
  return output.isFile() && (output.mode & 0o044) !== 0 ? undefined : ownerLink;
}

/** Returns the command with which the user can run lokits from another shell. */
function commandName(): string {
  const { argv0, env } = process;
  if (globalThis.Bun?.isStandaloneExecutable) return argv0.includes(" ") ? `"${argv0}"` : argv0;
  // Ignore node_modules folders: npm adds them to the PATH of this process, but another shell will
  // not have them.
  const folders = (env["PATH"] ?? "")
    .split(delimiter)
    .filter((path) => !path.includes("node_modules"));
  return folders.some((folder) => existsSync(join(folder, "lokits"))) ? "lokits" : "npx lokits";
}

/**
 * Returns the credential and tenant flags for the example commands. They refer to shell variables
 * instead of real secrets, because the banner may be logged.
 */
function accessOptions(config: Config): { curl: string; lokits: string } {
  const { curl, lokits } = credentialOptions(config);
  if (!config.bool("auth_enabled")) return { curl, lokits };
  return { curl: `${curl} -H "X-Scope-OrgID: $TENANT"`, lokits: `${lokits} --org-id "$TENANT"` };
}

function credentialOptions(config: Config): { curl: string; lokits: string } {
  if (!hasAuthentication(config)) return { curl: "", lokits: "" };
  if (config.items("auth.tokens").length > 0 || acceptsJwt(config))
    return { curl: ' -H "Authorization: Bearer $TOKEN"', lokits: ' --bearer-token "$TOKEN"' };
  if (config.items("auth.users").length > 0)
    return { curl: ' -u "$NAME:$PASSWORD"', lokits: ' --username "$NAME" --password "$PASSWORD"' };
  const certificate = ' --cert "$CERT_FILE" --key "$KEY_FILE"';
  return { curl: certificate, lokits: certificate };
}
