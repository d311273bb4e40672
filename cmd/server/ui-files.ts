/**
 * Supplies the HTTP server with the built-in web UI: its static files, which are loaded on the
 * first request, and the operator's settings for it from the configuration's `page` block.
 */
import type { Config } from "../../core/config/config.ts";
import { once } from "../../core/lib/concurrency/once.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { UiSource } from "../../core/server/http/services.ts";
import type { UiFiles } from "../ui/build.ts";

export function createUiSource(config: Config, logger: Logger): UiSource {
  const load = once(async (): Promise<UiFiles> => {
    try {
      return await (await import("./ui-bundle.ts")).loadUiBundle();
    } catch (err) {
      // Pushes and queries work without the UI.
      logger.log("error", "the web UI could not be built", { err });
      return {};
    }
  });
  const queries = config.items("page.queries");
  return {
    queries: queries.map((item) => ({ name: String(item["name"]), query: String(item["query"]) })),
    links: config.items("page.links").map(({ name, field, url }) => ({
      name: String(name),
      field: String(field),
      url: String(url),
    })),
    grafanaUrl: config.text("page.grafana_url"),
    // The UI asks for confirmation before it runs a query that would read more than this.
    askAboveBytes: config.bytes("page.ask_above"),
    file: async (name) => {
      const all = await load();
      return Object.hasOwn(all, name) ? all[name] : undefined;
    },
  };
}
