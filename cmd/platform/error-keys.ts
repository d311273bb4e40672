/**
 * Runs `action` and, if it fails, prefixes the error message with the given configuration keys.
 * This tells the user which setting caused a system error such as a missing file.
 */
export async function withKeysInError<T>(keys: string, action: () => T | Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`${keys}: ${reason}`, { cause: error });
  }
}
