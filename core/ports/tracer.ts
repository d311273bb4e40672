/** The distributed tracing port. */
export interface Tracer {
  /**
   * Starts a span. `parent` is the request's `traceparent` header; if it is missing or invalid, a
   * new trace starts.
   */
  start(name: string, options?: SpanStart): TraceSpan;
}

export interface SpanStart {
  readonly parent?: string | undefined;
  readonly attributes?: Readonly<Record<string, string | number>>;
}

export interface TraceSpan {
  /** 32 hex digits, for logging; undefined if the span is not sampled. */
  readonly traceId: string | undefined;
  set(name: string, value: string | number): void;
  /** Ends the span. A failure is recorded without its error message, which may contain a secret. */
  end(failed?: boolean): void;
}
