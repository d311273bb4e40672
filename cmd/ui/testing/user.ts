/**
 * Drives the web UI in browser tests as a person would: by the visible names of its controls, with
 * either the mouse or the keyboard. A control that the Tab key cannot reach fails a keyboard test.
 */
import type { Locator, Page } from "playwright-core";

const MAX_TAB_PRESSES = 80;
let visits = 0;

/** The UI's single-key shortcuts. */
export const KEYS = {
  editQuery: "/",
  find: "f",
  previousMatch: "N",
  nextLine: "j",
  previousLine: "k",
  nextError: "e",
  nextWarning: "w",
  showContext: "c",
  copyLink: "y",
  live: "l",
  help: "?",
} as const;

export class User {
  readonly byKeyboard: boolean;
  readonly #page: Page;

  constructor(page: Page, { byKeyboard }: { readonly byKeyboard: boolean }) {
    this.#page = page;
    this.byKeyboard = byKeyboard;
  }

  /** Forces a full page load, even if only the fragment differs. */
  async visit(url: string): Promise<void> {
    const address = new URL(url);
    address.search = String(visits++);
    await this.#page.goto(address.href);
  }

  /** Call before stopping a server. The page's remaining requests would otherwise log errors. */
  async leave(): Promise<void> {
    await this.#page.goto("about:blank");
  }

  /** Activates a control by its name or, in keyboard mode, by the shortcut `key`. */
  async activate(target: string | RegExp | Locator, key?: string): Promise<void> {
    if (this.byKeyboard && key !== undefined) return await this.pressKeys(key);
    const control =
      typeof target === "string" || target instanceof RegExp ? this.#findControl(target) : target;
    if (!this.byKeyboard) return await control.click();
    await this.tabTo(control);
    await this.pressKeys((await control.getAttribute("type")) === "checkbox" ? "Space" : "Enter");
  }

  /** Replaces the text of the field with this label, and then presses the keys. */
  async fill(label: string, text: string, ...keys: string[]): Promise<void> {
    const field = this.#page.getByLabel(label, { exact: true });
    await (this.byKeyboard ? this.tabTo(field) : field.click());
    await this.pressKeys("Control+a");
    await this.#page.keyboard.insertText(text);
    await this.pressKeys(...keys);
  }

  async pressKeys(...keys: string[]): Promise<void> {
    for (const key of keys) await this.#page.keyboard.press(key);
  }

  async waitForText(text: string | RegExp, within = "body"): Promise<void> {
    await this.#page.locator(within, { hasText: text }).first().waitFor();
  }

  /** Waits until the search and its counts have arrived. */
  async waitUntilSettled(): Promise<void> {
    await this.#page.locator("main[data-phase=ready]:not(:has(.pending))").waitFor();
  }

  async tabTo(control: Locator): Promise<void> {
    const handle = await control.elementHandle();
    for (let tabs = 0; tabs < MAX_TAB_PRESSES; tabs++) {
      const key = await handle.evaluate((element) => {
        const position = document.activeElement!.compareDocumentPosition(element);
        // Zero means that the control has the focus.
        if (position === 0) return "";
        return position & Node.DOCUMENT_POSITION_FOLLOWING ? "Tab" : "Shift+Tab";
      });
      if (key === "") return;
      await this.pressKeys(key);
    }
    throw new Error(`${MAX_TAB_PRESSES} tabs do not reach ${control}`);
  }

  async readClipboard(): Promise<string> {
    // The lookbehind excludes a failure notice that says "be copied".
    await this.waitForText(/(?<!be) copied/, ".notice");
    return await this.#page.evaluate(() => navigator.clipboard.readText());
  }

  /**
   * Selects a range on a one-hour volume chart. `from` and `to` are minutes from the start of the
   * chart.
   */
  async selectMinutes(from: number, to: number): Promise<void> {
    const bars = this.#page.locator(".bars");
    if (this.byKeyboard) {
      await this.tabTo(bars);
      // PageUp moves by ten bars of 30 seconds each, which is five minutes.
      const pages = (key: string, minutes: number) => Array<string>(minutes / 5).fill(key);
      return await this.pressKeys(
        "Home",
        ...pages("PageUp", from),
        ...pages("Shift+PageUp", to - from),
        // The selection includes the bar that starts at `to`, so this removes that bar.
        "Shift+ArrowLeft",
      );
    }
    const { mouse } = this.#page;
    const { x, y, width } = (await bars.boundingBox())!;
    // The pixel offsets keep the pointer inside the first and the last selected bar.
    await mouse.move(x + (width * from) / 60 + 2, y + 20);
    await mouse.down();
    await mouse.move(x + (width * to) / 60 - 2, y + 20);
    await mouse.up();
  }

  #findControl(name: string | RegExp): Locator {
    // If a dialog is open, only its controls are searched.
    const top = this.#page.locator("dialog[open], body:not(:has(dialog[open]))");
    const byRole = (role: "button" | "link" | "checkbox") =>
      top.getByRole(role, { name, exact: true });
    return byRole("button").or(byRole("link")).or(byRole("checkbox")).first();
  }
}
