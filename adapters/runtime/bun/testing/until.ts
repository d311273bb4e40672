/**
 * Polls until a condition holds. The deadline only serves to fail before the test's own timeout.
 */
export async function until(
  description: string,
  condition: () => Promise<boolean> | boolean,
): Promise<void> {
  const deadline = performance.now() + 100_000;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`waited 100 s until ${description}`);
    await Bun.sleep(20);
  }
}
