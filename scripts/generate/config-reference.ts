/** Writes the settings reference in docs/reference/. A test fails when it is out of date. */
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { renderIgnoredSettingsPage, renderSettingsPage } from "../../core/config/reference.ts";

const pages = {
  "settings.md": renderSettingsPage(),
  "ignored-settings.md": renderIgnoredSettingsPage(),
};
for (const [name, text] of Object.entries(pages)) {
  const file = resolve(import.meta.dirname, "../../docs/reference", name);
  writeFileSync(file, text);
  console.log(`wrote ${file}`);
}
