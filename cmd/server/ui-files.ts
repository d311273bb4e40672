/**
 * Supplies the web UI's files: prebuilt in a bundle or executable, otherwise built on first
 * request.
 */
import type { Config } from "../../core/config/config.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { PageSource } from "../../core/server/http/services.ts";
import type { PageFiles } from "../ui/build.ts";

export function createUiSource(config: Config, logger: Logger): PageSource {
  let files: Promise<PageFiles> | undefined;
  const load = () => {
    files ??= loadFiles().catch((error) => {
      // Pushes and queries work without the UI.
      logger.log("error", "the web UI could not be built", { err: error });
      return {};
    });
    return files;
  };
  const queries = config.items("page.queries");
  return {
    queries: queries.map((item) => ({ name: String(item["name"]), query: String(item["query"]) })),
    grafanaUrl: config.text("page.grafana_url"),
    askAboveBytes: config.bytes("page.ask_above"),
    file: async (name) => {
      const all = await load();
      return Object.hasOwn(all, name) ? all[name] : undefined;
    },
  };
}

async function loadFiles(): Promise<PageFiles> {
  return await (await import("./ui-bundle.ts")).builtPage();
}
