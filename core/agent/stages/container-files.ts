/**
 * The collector's stage for files of unknown format. It applies `cri` or `docker` to exactly the
 * lines that a container runtime wrote, where those stages would rewrite similar lines too.
 */
import { CRI_LINE, DOCKER_LINE } from "../../lib/log-format/container-lines.ts";
import type { Entry } from "../entry.ts";
import type { BufferingStage, Next, StageDeps } from "../stage.ts";
import { CriStage } from "./cri.ts";
import { DockerStage } from "./docker.ts";

export class ContainerFilesStage implements BufferingStage {
  readonly #cri: CriStage;
  readonly #docker: DockerStage;

  constructor(deps: StageDeps) {
    this.#cri = new CriStage(null, deps);
    this.#docker = new DockerStage(null, deps);
  }

  run(entry: Entry, next: Next): void {
    if (CRI_LINE.test(entry.line)) this.#cri.run(entry, next);
    else if (DOCKER_LINE.test(entry.line)) this.#docker.run(entry, withoutNewline(next));
    else next(entry);
  }

  tick(next: Next): void {
    this.#docker.tick(withoutNewline(next));
  }

  end(next: Next): void {
    this.#docker.end(withoutNewline(next));
  }

  *bufferedEntries(): Iterable<Entry> {
    yield* this.#cri.bufferedEntries();
    yield* this.#docker.bufferedEntries();
  }
}

/** The `docker` stage keeps a line's newline, as Promtail's does. No other collected line has one. */
function withoutNewline(next: Next): Next {
  return (entry) => {
    entry.line = entry.line.replace(/\r?\n$/, "");
    next(entry);
  };
}
