/** The version and build information for `serve -version` and `/loki/api/v1/status/buildinfo`. */
import type { BuildInfo } from "../../core/server/http/services.ts";
import manifest from "../../package.json" with { type: "json" };

export const VERSION: string = manifest.version;

/**
 * The build information. `version` is that of the compatible Loki API, because Grafana uses it to
 * decide which features to enable. The lokits version is in `revision`.
 */
export const BUILD: BuildInfo = {
  version: "2.9.1",
  revision: `lokits-${VERSION}`,
  branch: "lokits",
  buildUser: "",
  buildDate: "",
  goVersion: runtimeVersion(),
};

function runtimeVersion(): string {
  const { bun, deno, node } = process.versions;
  if (bun !== undefined) return `bun${bun}`;
  return deno === undefined ? `node${node}` : `deno${deno}`;
}

/** Formats the output of `serve -version` in the layout of Prometheus and Loki. */
export function formatVersion(): string {
  return [
    `lokits, version ${VERSION} (branch: ${BUILD.branch}, revision: ${BUILD.revision})`,
    `  build user:       ${BUILD.buildUser}`,
    `  build date:       ${BUILD.buildDate}`,
    `  go version:       none, ${BUILD.goVersion}`,
    `  platform:         ${process.platform}/${process.arch}`,
    `  tags:             API of Loki ${BUILD.version}`,
  ].join("\n");
}
