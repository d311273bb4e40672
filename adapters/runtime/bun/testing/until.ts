/** Waits until something holds, as when another process or the network needs a moment. The end is no measure: it comes before the test's own. */
export async function until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
  const end = performance.now() + 100_000;
  while (!(await holds())) {
    if (performance.now() > end) throw new Error(`waited 100 s until ${what}`);
    await Bun.sleep(20);
  }
}
