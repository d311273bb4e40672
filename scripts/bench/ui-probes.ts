/**
 * The timing functions of the web UI's benchmark (ui.ts). They run inside the browser, to exclude
 * round trips. Playwright sends each one's source text alone, so it must be self-contained.
 */

/** Times a fixed computation, to show how fast the machine is. */
export function measureBaselineMs(): number {
  const numbers = Float64Array.from({ length: 1e6 }, (_, index) => Math.sin(index));
  const started = performance.now();
  numbers.sort();
  return performance.now() - started;
}

export function measureFirstPaintMs(): Promise<number> {
  return new Promise((resolve) => {
    new PerformanceObserver((entries) => {
      for (const { startTime } of entries.getEntriesByName("first-contentful-paint"))
        resolve(startTime);
    }).observe({ type: "paint", buffered: true });
  });
}

/** Measures the time from a click to the frame in which the list has `rows` rows. */
export async function measureClickToRowsMs({
  button,
  rows,
}: {
  button: string;
  rows: number;
}): Promise<number> {
  const findButton = () =>
    [...document.querySelectorAll("button")].find(({ textContent }) => textContent === button);
  while (findButton() === undefined) await new Promise(requestAnimationFrame);
  const started = performance.now();
  findButton()!.click();
  do await new Promise(requestAnimationFrame);
  while (Number(document.getElementById("lines")?.ariaRowCount) < rows);
  return performance.now() - started;
}

/**
 * Scrolls the list down from its middle by 100 pixels per frame, and returns each frame's duration
 * in milliseconds.
 */
export async function measureScrollFramesMs(): Promise<number[]> {
  const list = document.getElementById("lines")!;
  list.scrollTop = list.scrollHeight / 2;
  const frames: number[] = [];
  for (let last = await new Promise<number>(requestAnimationFrame); frames.length < 300;) {
    list.scrollTop += 100;
    const now = await new Promise<number>(requestAnimationFrame);
    frames.push(now - last);
    last = now;
  }
  return frames;
}

/** Measures the time from an input event to the end of layout. */
export async function measureInputMs({ id, text }: { id: string; text: string }): Promise<number> {
  const field = document.getElementById(id) as HTMLInputElement;
  await new Promise((resolve) => setTimeout(resolve, 100));
  const started = performance.now();
  field.value = text;
  field.dispatchEvent(new InputEvent("input", { data: text.at(-1)! }));
  await new Promise((resolve) => setTimeout(resolve));
  // Reading the geometry forces the browser to finish layout.
  field.getBoundingClientRect();
  return performance.now() - started;
}

/** Measures the time from a key press in the list to the next painted frame. */
export async function measureKeyPressMs(key: string): Promise<number> {
  const started = performance.now();
  document
    .getElementById("lines")!
    .dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
  // The callback runs before its frame is painted, so the paint is complete only at the second one.
  for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
  return performance.now() - started;
}
