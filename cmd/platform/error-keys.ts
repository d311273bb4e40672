/**
 * Prefixes an error of `action` with the configuration keys involved, which system errors do not
 * name.
 */
export async function withKeysInError<T>(keys: string, action: () => T | Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`${keys}: ${reason}`, { cause: error });
  }
}
