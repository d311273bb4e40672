/** Thrown when a metric query would count a line that failed in the pipeline. */
import { BadRequest } from "../../model/errors.ts";

export class PipelineError extends BadRequest {
  override readonly name = "PipelineError";

  /**
   * `kind` is the value of `__error__`. `series` is the line's printed labels, including the error
   * labels.
   */
  constructor(kind: string, series: string) {
    super(
      `pipeline error: '${kind}' for series: '${series}'.\n` +
        `Use a label filter to intentionally skip this error. (e.g | __error__!="${kind}").\n` +
        `To skip all potential errors you can match empty errors.(e.g __error__="")\n` +
        `The label filter can also be specified after unwrap. (e.g | unwrap latency | __error__="" )\n`,
    );
  }
}
