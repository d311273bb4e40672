/** Prints the page's files as JSON, for a server that runs from its sources on Node or Deno. */
import { buildUi } from "../../cmd/ui/build.ts";

process.stdout.write(JSON.stringify(await buildUi()));
