// Runs one job of a known task, for workers and the testing module.
import { WaggleError } from "../errors.js";
import { addMethods, type DeliveredJob } from "../worker/job.js";
import { DeadLetter } from "../worker/outcomes.js";
import type { AppCore } from "./core.js";
import type { DeliveredTaskJob, LocalTask } from "./definition.js";
import { FlowApi } from "./flow-api.js";
import { inAttempt } from "./flow-id.js";
import { wrapHandler } from "./middleware.js";
import { FLOW_HEADER } from "./names.js";
import { Outcomes } from "./outcomes.js";
import { encodeResult, refuseConversion, resultConversionsOf } from "./results.js";
import { Run } from "./steps/context.js";
import { Steps } from "./steps/steps.js";
import { TAGS_HEADER, tagsOf } from "./tags.js";
import { inSpan, markUndoing } from "./tracing.js";

/** Calls the middleware and the handler, and sets the job's result, suspends the job or undoes it. */
export function runTask(app: AppCore, task: LocalTask, delivered: DeliveredJob, stopping?: AbortSignal): Promise<void> {
  const context = new Run(app, task, delivered, stopping);
  const { unwinding } = context;

  // Most jobs have no step.
  let steps: Steps | undefined;
  function useSteps(): Steps {
    steps ??= new Steps(context);
    return steps;
  }
  const job = extendJob(app, task, delivered, useSteps);

  async function callHandler(): Promise<unknown> {
    const args = await task.args.decode(job.data);
    return task.handler(args as never, job);
  }

  /** A job that is being undone ends as its undos do, whatever the handler has returned or thrown. */
  function guard(call: () => Promise<unknown>): Promise<unknown> {
    return unwinding.guard(call).finally(() => steps?.undo?.conclude());
  }

  /** Middleware sees how the run ends, and not what the handler has made of that. */
  function callMiddleware(): Promise<unknown> {
    return wrapHandler(app.middleware, job, () => guard(callHandler));
  }

  async function run(): Promise<void> {
    let result: unknown;
    try {
      result = await guard(app.middleware.length === 0 ? callHandler : callMiddleware);
    } catch (thrown) {
      unwinding.close();
      if (steps?.undo !== undefined) {
        markUndoing();
        throw thrown;
      }
      return useSteps().concludeThrown(thrown);
    }

    unwinding.close();
    steps?.concludeReturned();
    storeResult(job, result);
  }

  return inAttempt(job, () => inSpan(job, app.connection.transport, run));
}

function storeResult(job: DeliveredTaskJob, result: unknown): void {
  if (result === undefined) {
    return;
  }

  try {
    const json = encodeResult("result", result);
    refuseConversion(resultConversionsOf(result)[0], "return plain data");
    job.setResult(json);
  } catch (cause) {
    // A retry would repeat the handler's work, only to fail in the same way.
    throw new DeadLetter(new WaggleError(`the result of task ${job.task} cannot be stored`, { cause }));
  }
}

/** Extends the job in place, because transactions and results know it by its identity. */
function extendJob(app: AppCore, task: LocalTask, job: DeliveredJob, steps: () => Steps): DeliveredTaskJob {
  let fetched: Outcomes | undefined;

  async function outcomes(expected?: { name: string }): Promise<Outcomes> {
    fetched ??= await fetchInputs(app, job);

    const other = expected && fetched.jobs.find((outcome) => outcome.task !== expected.name);
    if (other !== undefined) {
      const problem = `the previous stage has a job of task ${other.task}, and the handler expects ${expected?.name}`;
      throw new DeadLetter(`${problem}; change the flow, or call job.outcomes() without a task`);
    }
    return fetched;
  }

  const tags = TAGS_HEADER in job.headers ? Object.fromEntries(tagsOf(job.headers)) : {};
  Object.assign(job, { task: task.name, tags });
  addMethods(job, { outcomes });
  addMethods(job, Steps.methods(steps));
  return job as DeliveredTaskJob;
}

async function fetchInputs(app: AppCore, job: DeliveredJob): Promise<Outcomes> {
  const header = job.headers[FLOW_HEADER];
  if (header === undefined) {
    return new Outcomes([]);
  }

  const [, id, stage, position] = /^([^/]+)\/(\d+)\/(\d+)$/.exec(header) ?? [];
  if (id === undefined) {
    throw new DeadLetter(`the header ${FLOW_HEADER} is not ID/STAGE/POSITION; leave it to the broker to set`);
  }
  if (stage === "0") {
    return new Outcomes([]);
  }

  try {
    return await new FlowApi(app.connection.transport, id).inputs(Number(position), job.leaseId, job.signal);
  } catch (error) {
    if (error instanceof WaggleError && error.code === "flow_not_found") {
      throw new DeadLetter(`flow ${id} has expired or never existed, so it has no outcomes; submit the flow again`);
    }
    throw error;
  }
}
