/** A hook that runs a request, repeats it when its inputs change, and aborts it on unmount. */
import { useEffect, useState } from "preact/hooks";
import { errorMessage } from "../state/api.ts";

export interface AsyncResult<T> {
  /** The previous value stays until the next one arrives. */
  readonly value?: T;
  /** The error message, if the request failed. */
  readonly errorText?: string;
  /** Whether the result belongs to the current inputs. It is false while a request is pending. */
  readonly isFresh: boolean;
}

export function useAsync<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: readonly unknown[],
  debounceMs = 0,
): AsyncResult<T> {
  const [state, setState] = useState<{
    value?: T;
    errorText?: string;
    inputs?: readonly unknown[];
  }>({});
  useEffect(() => {
    const controller = new AbortController();
    const timer = setTimeout(async () => {
      const result = await load(controller.signal).then(
        (value) => ({ value }),
        (error) => ({ errorText: errorMessage(error) }),
      );
      if (!controller.signal.aborted) setState({ ...result, inputs });
    }, debounceMs);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, inputs);
  return {
    ...state,
    isFresh: state.inputs?.every((input, index) => input === inputs[index]) ?? false,
  };
}
