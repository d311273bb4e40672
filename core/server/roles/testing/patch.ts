/** Replaces methods of a class, to inject a bug. Returns the function that restores them. */
export function patch<T extends object>(
  prototype: T,
  methods: Partial<T> & ThisType<T>,
): () => void {
  const original = Object.getOwnPropertyDescriptors(prototype);
  Object.assign(prototype, methods);
  return () => Object.defineProperties(prototype, original);
}
