/**
 * Builds the web UI and prints its files as JSON. A server that runs from source on Node or Deno
 * uses this script to get the UI.
 */
import { buildUi } from "../../cmd/ui/build.ts";

process.stdout.write(JSON.stringify(await buildUi()));
