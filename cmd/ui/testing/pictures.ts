/** Renews the manual's pictures of the web UI, if `LOKITS_PICTURES` is set. */
import { fileURLToPath } from "node:url";
import type { Page } from "playwright-core";

const FOLDER = new URL("../../../fixtures/page/", import.meta.url);

/** Saves the page, or only the element that `selector` matches. */
export async function savePicture(page: Page, name: string, selector?: string): Promise<void> {
  if (process.env["LOKITS_PICTURES"] === undefined) return;
  const path = fileURLToPath(new URL(`${name}.png`, FOLDER));
  await (selector === undefined ? page : page.locator(selector)).screenshot({ path });
}
