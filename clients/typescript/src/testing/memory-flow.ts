import { InvalidRequestError } from "../errors.js";
import { RawJson, stringifyJson } from "../json.js";
import type { EncodedJob } from "../tasks/connection.js";
import type { EncodedFlow } from "../tasks/flow-api.js";
import type { FlowState, StageStatus, WireFlowJob, WireFlowStatus } from "../tasks/flow-status.js";
import { FLOW_HEADER, TASK_HEADER } from "../tasks/names.js";
import type { FlowOutcome } from "../tasks/steps/values.js";
import type { MemoryJob } from "./memory-job.js";
import type { MemoryQueues } from "./memory-queues.js";

const MAX_TASKS_SHOWN = 5;
const MAX_OUTCOME_BYTES = 16 << 20;

/** A flow's request after decoding, which leaves each payload as a plain value. */
export type FlowRequest = EncodedFlow & { readonly id: string };

/** A place in a flow. It has a job once its stage has started. */
interface Member {
  readonly stage: number;
  readonly position: number;
  readonly content: EncodedJob;
  job?: MemoryJob;
}

/** A flow of a TaskTester. */
export class MemoryFlow {
  state: FlowState = "running";

  readonly #request: FlowRequest;
  readonly #queues: MemoryQueues;
  readonly #members: Member[] = [];
  readonly #createdAt: string;
  #endedAt: string | undefined;
  #onEnd = (): void => {};
  #stage = -1;
  /** The jobs of the current stage that have not ended. */
  #remaining = 0;

  /** Starts the first stage. */
  constructor(request: FlowRequest, queues: MemoryQueues) {
    this.#request = request;
    this.#queues = queues;
    this.#createdAt = new Date(queues.clock.now).toISOString();

    for (const [stage, { jobs }] of request.stages.entries()) {
      for (const job of jobs) {
        const position = this.#members.length;
        const headers = { ...job.headers, [FLOW_HEADER]: `${request.id}/${stage}/${position}` };
        const payload = new RawJson(stringifyJson(job.payload));
        this.#members.push({ stage, position, content: { ...job, headers, payload } });
      }
    }
    this.#advance();
  }

  /** Cancels the running jobs, and keeps later stages from starting. */
  cancel(): FlowState {
    if (this.state !== "completed") {
      this.state = "cancelled";
    }
    for (const { job } of this.#members) {
      job?.cancel();
    }
    return this.state;
  }

  /** Lists the jobs of a stage. */
  jobs(stage: number): WireFlowJob[] {
    if (this.#request.stages[stage] === undefined) {
      throw new InvalidRequestError(`stage must be an integer from 0 to ${this.#request.stages.length - 1}`);
    }
    return this.#members.filter((member) => member.stage === stage).map(rowOf);
  }

  /** Lists the jobs of the stage before the current one. */
  inputs(): WireFlowJob[] {
    return this.jobs(this.#stage - 1);
  }

  /** Calls the listener once nothing runs or can start, which may be at once. */
  whenEnded(listener: () => void): void {
    this.#onEnd = listener;
    if (this.#endedAt !== undefined) {
      listener();
    }
  }

  /** Returns what `job.run` gets for a flow that has ended. */
  outcome(): FlowOutcome {
    const { state } = this;
    const single = this.#request.stages.at(-1)?.single === true;
    const rows = this.jobs(this.#stage);
    const jobs = state === "completed" ? rows : rows.filter(isFailure).slice(0, 1);

    const texts = jobs.map(({ result, error = "" }) => (result === undefined ? error : stringifyJson(result)));
    const tooLarge = Buffer.byteLength(texts.join("")) > MAX_OUTCOME_BYTES;
    return { state, single, jobs: tooLarge ? [] : jobs, tooLarge };
  }

  /** Returns the status as a broker sends it. */
  status(): WireFlowStatus {
    const awaited = this.#members.find(({ job }) => job?.hasEnded === false);
    return {
      name: this.#request.name,
      state: this.state,
      stage: this.#stage,
      stages: this.#request.stages.map(({ single }, stage) => summarize(this.jobs(stage), single)),
      createdAt: this.#createdAt,
      endedAt: this.#endedAt,
      waitingFor: awaited?.job && { ...rowOf(awaited), state: awaited.job.state },
      failure: this.jobs(this.#stage).find(isFailure),
    };
  }

  #advance(): void {
    while (this.state === "running" && this.#remaining === 0) {
      if (this.#stage === this.#request.stages.length - 1) {
        this.state = "completed";
      } else {
        this.#startNextStage();
      }
    }

    if (this.#remaining === 0) {
      this.#endedAt = new Date(this.#queues.clock.now).toISOString();
      this.#onEnd();
    }
  }

  #startNextStage(): void {
    this.#stage++;
    for (const member of this.#members.filter(({ stage }) => stage === this.#stage)) {
      const job = this.#queues.add(member.content);
      job.onEnd = () => this.#noteEnd(job);
      member.job = job;
      this.#remaining++;
    }
  }

  #noteEnd(job: MemoryJob): void {
    this.#remaining--;
    if (job.state !== "completed" && this.state === "running" && this.#request.onFailure === "stop") {
      this.state = "failed";
    }
    this.#advance();
  }
}

function rowOf({ position, content, job }: Member): WireFlowJob {
  const task = content.headers[TASK_HEADER];
  if (job === undefined) {
    return { task, position, state: "waiting" };
  }
  return { task, position, state: job.hasEnded ? job.state : "running", result: job.result, error: job.error };
}

function isFailure({ state }: WireFlowJob): boolean {
  return state === "dead_lettered" || state === "cancelled";
}

function summarize(rows: WireFlowJob[], single: boolean): StageStatus {
  const tasks = new Set(rows.flatMap(({ task }) => task ?? []));
  return {
    jobs: rows.length,
    running: rows.filter(({ state }) => state === "running").length,
    completed: rows.filter(({ state }) => state === "completed").length,
    failed: rows.filter(isFailure).length,
    single,
    tasks: [...tasks].slice(0, MAX_TASKS_SHOWN),
  };
}
