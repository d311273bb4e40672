/** Puts the configuration keys before an error of `begin`: a system's own words name a path, or nothing at all. */
export async function withKeysInError<T>(keys: string, begin: () => T | Promise<T>): Promise<T> {
  try {
    return await begin();
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`${keys}: ${reason}`, { cause: error });
  }
}
