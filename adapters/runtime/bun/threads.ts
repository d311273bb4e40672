/**
 * Workers on threads of this process. Each is the program's own file started again, so that sources, bundle
 * and executable need nothing beside them; cmd/lokits.ts tells by `isMainThread` which of the two it is.
 */
import { availableParallelism, getPriority, platform, setPriority } from "node:os";
import { parentPort, Worker, workerData } from "node:worker_threads";
import { newJob, queryJob, RunQueue } from "../../../core/lib/concurrency/scheduler.ts";
import { Unavailable } from "../../../core/model/errors.ts";
import {
  deserializeError,
  type SerializedError,
  serializeError,
} from "../../../core/model/serialized-error.ts";
import type { Job, WorkClass } from "../../../core/ports/clock.ts";
import type { TaskHandler, Workers } from "../../../core/ports/workers.ts";

type Request<Task> = { readonly id: number; readonly task: Task } | { readonly gone: number };

type Reply<Result> =
  | { readonly id: number; readonly result: Result }
  | { readonly id: number; readonly error: SerializedError };

interface Call<Task, Result> {
  readonly id: number;
  readonly task: Task;
  readonly job: Job;
  done(result: Result): void;
  failed(error: unknown): void;
}

interface Thread<Task, Result> {
  readonly worker: Worker;
  call: Call<Task, Result> | undefined;
  /** When it got its call. */
  sinceMs: number;
}

/** What a thread is told of itself. */
interface Manner {
  readonly niceness: number;
  readonly role: WorkClass;
}

export interface ThreadsOptions<Task = unknown> {
  /** The file that a thread runs: it calls `serveTasks`. */
  readonly program?: string;
  /** Tells the program which tasks the thread serves. */
  readonly role?: WorkClass;
  readonly width?: number;
  /** Memory that goes over to the thread with a task, instead of a copy: whoever gives the task has no more use for it. */
  readonly movesWith?: (task: Task) => readonly ArrayBuffer[];
  /** A task as it is sent, made when a thread is free for it: many tasks may be given in one turn. */
  readonly sentAs?: (task: Task) => Task;
  /** On Linux, by how much they give way to other threads, as nice(1) has it. */
  readonly niceness?: number;
}

/** The file that this process runs. Inside an executable only Bun knows its name. */
export function mainFile(): string {
  return "Bun" in globalThis ? Bun.main : (process.argv[1] ?? "");
}

export class Threads<Task, Result> implements Workers<Task, Result> {
  readonly width: number;
  readonly #movesWith: (task: Task) => readonly ArrayBuffer[];
  readonly #sentAs: (task: Task) => Task;
  readonly #program: string;
  readonly #role: WorkClass;
  readonly #niceness: number;
  readonly #threads: Thread<Task, Result>[] = [];
  readonly #waiting = new RunQueue<Call<Task, Result>>();
  #lastId = 0;

  constructor({
    program = mainFile(),
    width = availableParallelism(),
    movesWith = () => [],
    sentAs = (task) => task,
    niceness = 0,
    role = "query",
  }: ThreadsOptions<Task> = {}) {
    this.#movesWith = movesWith;
    this.#sentAs = sentAs;
    this.#program = program;
    this.#niceness = niceness;
    this.#role = role;
    this.width = width;
  }

  run(task: Task, signal?: AbortSignal): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const id = ++this.#lastId;
      const job = this.#role === "query" ? queryJob(signal) : newJob(this.#role);
      const leave = () => {
        this.#waiting.remove(job, call);
        const thread = this.#threads.find((each) => each.call === call);
        thread?.worker.postMessage({ gone: id } satisfies Request<Task>);
        reject(signal!.reason);
      };
      const over = () => signal?.removeEventListener("abort", leave);
      const call: Call<Task, Result> = {
        id,
        task,
        job,
        done: (result) => {
          over();
          resolve(result);
        },
        failed: (error) => {
          over();
          reject(error);
        },
      };
      signal?.addEventListener("abort", leave, { once: true });
      this.#waiting.add(job, call);
      this.#give();
    });
  }

  /** Ends the threads. What they were at rejects. */
  stop(): void {
    for (const thread of [...this.#threads]) {
      thread.worker.terminate();
      this.#lost(thread, "the process ends");
    }
  }

  #give(): void {
    while (!this.#waiting.isEmpty) {
      const thread = this.#threads.find(({ call }) => call === undefined) ?? this.#started();
      if (thread === undefined) return;
      const call = this.#waiting.take()!;
      thread.call = call;
      thread.sinceMs = performance.now();
      // A process may end while its threads have nothing to do, and not before.
      thread.worker.ref();
      const request: Request<Task> = { id: call.id, task: this.#sentAs(call.task) };
      thread.worker.postMessage(request, [...this.#movesWith(call.task)]);
    }
  }

  #started(): Thread<Task, Result> | undefined {
    if (this.#threads.length >= this.width) return undefined;
    const workerData = { niceness: this.#niceness, role: this.#role } satisfies Manner;
    const started = new Worker(this.#program, { workerData });
    const thread: Thread<Task, Result> = { worker: started, call: undefined, sinceMs: 0 };
    const { worker } = thread;
    worker.on("message", (reply: Reply<Result>) => {
      const { call } = thread;
      thread.call = undefined;
      worker.unref();
      if (call !== undefined) call.job.serviceMs += performance.now() - thread.sinceMs;
      if (call?.id === reply.id) {
        if ("error" in reply) call.failed(deserializeError(reply.error));
        else call.done(reply.result);
      }
      this.#give();
    });
    worker.on("error", ({ message }) => this.#lost(thread, message));
    worker.on("exit", (code) => this.#lost(thread, `exit code ${code}`));
    this.#threads.push(thread);
    return thread;
  }

  /** Forgets a thread that is no more; the next task starts another. */
  #lost(thread: Thread<Task, Result>, why: string): void {
    const at = this.#threads.indexOf(thread);
    if (at < 0) return;
    this.#threads.splice(at, 1);
    thread.call?.failed(new Unavailable(`a thread ended before its work was done: ${why}`));
    thread.call = undefined;
    this.#give();
  }
}

const NICEST = 19;

/** What a thread does for as long as it lives: one task after the other. */
export function serveTasks<Task, Result>(doTask: TaskHandler<Task, Result>): void {
  const { niceness = 0 } = (workerData ?? {}) as Partial<Manner>;
  // 0 is the thread that asks on Linux, and the whole process elsewhere.
  if (niceness > 0 && platform() === "linux")
    setPriority(0, Math.min(NICEST, getPriority(0) + niceness));
  let current: { id: number; controller: AbortController } | undefined;
  parentPort!.on("message", async (request: Request<Task>) => {
    if ("gone" in request) {
      // Nobody waits for it any more.
      if (current?.id === request.gone) current.controller.abort(new Error("called off"));
      return;
    }
    const { id, task } = request;
    const controller = new AbortController();
    current = { id, controller };
    const reply: Reply<Result> = await doTask(task, controller.signal).then(
      (result) => ({ id, result }),
      (error) => ({ id, error: serializeError(error) }),
    );
    current = undefined;
    parentPort!.postMessage(reply);
  });
}
