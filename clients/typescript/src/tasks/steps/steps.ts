import { setImmediate } from "node:timers/promises";
import { checkOptions } from "../../check.js";
import { ConflictError, InvalidRequestError } from "../../errors.js";
import type { StepKind, WireStep } from "../../handle/step.js";
import type { RawJson } from "../../json.js";
import { begin } from "../../settlement.js";
import type { DeliveredJob } from "../../worker/job.js";
import { DeadLetter } from "../../worker/outcomes.js";
import type { AppCore } from "../core.js";
import type { LocalTask } from "../definition.js";
import { Flow, FlowJob } from "../flow.js";
import { currentStep, inStep } from "../flow-id.js";
import type { ArgsSchema } from "../schema.js";
import { checkStepName, checkWaitMs, type StepRequest } from "./api.js";
import { StepErrors, type Thrown } from "./errors.js";
import {
  type ChildOptions,
  SignalTimeoutError,
  type StepMethods,
  type StepOptions,
  Suspended,
  type WaitForOptions,
} from "./methods.js";
import { Names, quote } from "./names.js";
import { Order } from "./order.js";
import { StepStore } from "./store.js";
import type { Unwinding } from "./unwinding.js";
import { applySchema, checkSchema, encodeStepResult, resultOfChild } from "./values.js";

/** How long an outcome waits for the handler to ask for an earlier one, with a broker and in a TaskTester. */
const GRACE_MS = 1000;
const TESTER_GRACE_MS = 100;

type StepFunction = () => unknown;
type StepArguments = [run: StepFunction] | [options: StepOptions, run: StepFunction];

/** Turns a stored outcome into what the handler gets. */
type Decode = (step: WireStep) => Promise<unknown>;

/** What the job's earlier runs have left. */
interface History {
  readonly steps: ReadonlyMap<string, WireStep>;
  readonly order: Order;
}

/** A step or wait that the handler has asked for. */
interface Asked extends History {
  /** The name under which its outcome is stored. */
  readonly key: string;
  /** Undefined unless it has ended in an earlier run. */
  readonly ended: WireStep | undefined;
  /** Waits until the errors before it are stored, and throws if the run is ending. */
  readonly mayBegin: () => Promise<void>;
}

/** The steps and waits of one run of a handler. StepMethods describes them. */
export class Steps {
  readonly #app: AppCore;
  readonly #job: DeliveredJob;
  readonly #unwinding: Unwinding;
  readonly #store: StepStore;
  readonly #errors: StepErrors;
  readonly #names = new Names();
  /** The steps whose function is running. */
  readonly #runningSteps = new Set<string>();
  #runningWait: string | undefined;
  /** Counts the steps and waits that the handler has asked for, until it gets their outcomes. */
  #inProgress = 0;
  #history: Promise<History> | undefined;

  constructor(app: AppCore, task: LocalTask, job: DeliveredJob, unwinding: Unwinding) {
    this.#app = app;
    this.#job = job;
    this.#unwinding = unwinding;
    this.#store = new StepStore(app.connection.transport, job, this.#unwinding);
    this.#errors = new StepErrors(task.errors);
  }

  /** Returns a job's methods, which get its Steps when they are called. They reject instead of throwing. */
  static methods(steps: () => Steps): Record<keyof StepMethods, (name: string, ...rest: never) => Promise<unknown>> {
    return {
      step: (name, ...rest: StepArguments) => steps().#start(name, (isAwaited) => steps().#step(name, rest, isAwaited)),
      sleep: (name, ms: number) => steps().#start(name, () => steps().#sleep(name, ms)),
      waitFor: (name, options: WaitForOptions = {}) => steps().#start(name, () => steps().#waitFor(name, options)),
      run: (name, child: FlowJob | Flow, options: ChildOptions = {}) =>
        steps().#start(name, () => steps().#run(name, child, options)),
    };
  }

  /** Ends a run that has a result. Throws if the handler has not gone on as it did in an earlier run. */
  concludeReturned(): void {
    const deviation = this.#errors.deviation() ?? this.#errors.laterDeviation();
    if (deviation !== undefined) {
      throw deviation;
    }
  }

  /** Ends a run that has thrown. It suspends the job, or throws the job's failure. */
  concludeThrown(thrown: unknown): Promise<void> {
    const isInterruption = thrown === this.#unwinding.interruption;
    if (isInterruption && thrown instanceof Suspended) {
      // The suspension can end the lease, and a renewal can learn that before this request has its response.
      const suspending = this.#store.suspend(thrown.wait);
      begin(this.#job, suspending);
      return suspending;
    }

    if (!this.#errors.isLasting(thrown)) {
      const mayLackField = thrown instanceof TypeError && !isInterruption && !this.#errors.isPending(thrown);
      throw (mayLackField && this.#errors.deviation()) || thrown;
    }
    throw this.#errors.deviation() ?? (thrown instanceof DeadLetter ? thrown : new DeadLetter(thrown));
  }

  #start(name: string, work: (isAwaited: () => boolean) => Promise<unknown>): Promise<unknown> {
    const outer = currentStep();
    if (outer !== undefined && this.#runningSteps.has(outer)) {
      this.#deadLetter(`${quote(name)} begins inside the step ${quote(outer)}; move it out of that step`);
    }
    return this.#unwinding.start((isAwaited) => {
      this.#inProgress++;
      return work(isAwaited).finally(() => this.#inProgress--);
    });
  }

  async #step(name: string, rest: StepArguments, isAwaited: () => boolean): Promise<unknown> {
    const [options, run] = rest.length === 2 ? rest : [{ schema: undefined }, rest[0]];
    if (typeof run !== "function") {
      throw new InvalidRequestError('a step takes a function last, as in job.step("charge", () => charge(order))');
    }
    checkOptions(options, { schema: true });
    checkSchema(options.schema);

    const remedy = "let it accept the old result, or rename the step";
    const refusal = (problem: string): Error =>
      this.#deadLetter(`the stored result of step ${quote(name)} does not fit its schema: ${problem}; ${remedy}`);
    const decode: Decode = ({ value }) => applySchema(options.schema, value, refusal);

    const asked = await this.#ask(name, "step");
    if (asked.ended?.kind === "error") {
      await asked.order.take(asked.key, asked.mayBegin());
      this.#names.release(name);
      throw this.#errors.receiveStored(asked.ended, asked.steps);
    }
    if (asked.ended !== undefined) {
      return this.#replay(asked, asked.ended, decode);
    }

    await asked.mayBegin();
    const { ending, durationMs } = await this.#call(name, run);
    if (ending.status === "rejected") {
      return this.#fail(asked, { name, key: asked.key, error: ending.reason, durationMs, isAwaited });
    }

    const value = await this.#encode(name, options.schema, ending.value);
    const stored = await this.#store.storeResult({ name: asked.key, kind: "step", value, durationMs });
    return this.#handOver(asked, decode(stored));
  }

  async #call(name: string, run: StepFunction): Promise<{ ending: PromiseSettledResult<unknown>; durationMs: number }> {
    this.#unwinding.throwIfInterrupted();

    const beganAt = performance.now();
    this.#runningSteps.add(name);
    const [ending] = await Promise.allSettled([inStep(this.#job, name, async () => run())]);
    this.#runningSteps.delete(name);
    return { ending, durationMs: Math.round(performance.now() - beganAt) };
  }

  /** A retry would repeat the step's effect, only to fail in the same way. */
  async #encode(name: string, schema: ArgsSchema | undefined, result: unknown): Promise<RawJson> {
    try {
      return await encodeStepResult(name, schema, result);
    } catch (error) {
      throw this.#deadLetter(error);
    }
  }

  /** Throws a step's new error in its turn. After the job's signal is aborted, an error is no outcome of the step. */
  async #fail(asked: Asked, thrown: Thrown): Promise<never> {
    const { signal } = this.#job;
    if (signal.aborted) {
      this.#unwinding.decide(thrown.error instanceof Error ? thrown.error : signal.reason);
      throw thrown.error;
    }

    await asked.order.take(asked.key, Promise.resolve());
    this.#errors.expectOnly(asked.steps);
    this.#errors.receivePending(thrown);
    this.#names.release(thrown.name);
    throw thrown.error;
  }

  async #sleep(name: string, ms: number): Promise<void> {
    await this.#wait({ name, kind: "sleep", timeoutMs: checkWaitMs("the time of a sleep", ms) }, async () => {});
  }

  async #waitFor(name: string, options: WaitForOptions): Promise<unknown> {
    checkOptions(options, { timeoutMs: true, schema: true });
    checkSchema(options.schema);
    const timeoutMs = options.timeoutMs === undefined ? undefined : checkWaitMs("timeoutMs", options.timeoutMs);

    const refusal = (problem: string): Error =>
      new DeadLetter(`the value of signal ${quote(name)} does not fit its schema: ${problem}`);
    const decode: Decode = async ({ state, value }) => {
      if (state === "timed_out") {
        throw this.#errors.markLasting(new SignalTimeoutError(name));
      }
      return applySchema(options.schema, value, refusal);
    };
    return this.#wait({ name, kind: "signal", timeoutMs }, decode);
  }

  async #run(name: string, child: FlowJob | Flow, options: ChildOptions): Promise<unknown> {
    checkOptions(options, { name: true, onFailure: true, detach: true });
    const { detach = false, ...flowOptions } = options;
    if (typeof detach !== "boolean") {
      throw new InvalidRequestError("detach must be true or false");
    }
    const submit = Flow.prepareChild(this.#app, child, flowOptions);

    const decode: Decode = async (step) => {
      try {
        return resultOfChild(step, child instanceof FlowJob);
      } catch (error) {
        throw this.#errors.markLasting(error);
      }
    };
    const submitChild = (id: string): Promise<unknown> => this.#store.request(() => submit(id, this.#job.signal));
    return this.#wait({ name, kind: "run", detach: detach || undefined }, decode, submitChild);
  }

  /** Returns the outcome of a wait that has ended, or else calls `submitChild` and begins to unwind the handler. */
  async #wait(request: StepRequest, decode: Decode, submitChild?: (id: string) => Promise<unknown>): Promise<unknown> {
    const { name, kind } = request;
    const asked = await this.#ask(name, kind);
    if (asked.ended !== undefined) {
      return this.#replay(asked, asked.ended, decode);
    }

    await asked.mayBegin();
    if (this.#runningWait !== undefined) {
      const problem = `the waits ${quote(this.#runningWait)} and ${quote(name)} overlap`;
      throw this.#deadLetter(`${problem}; await one after the other, give waitFor a timeoutMs, or run one flow`);
    }

    this.#runningWait = name;
    const step = await this.#store.storeWait(request);
    if (step.state !== "waiting") {
      this.#runningWait = undefined;
      return this.#handOver(asked, decode(step));
    }

    // The wait can end at any time from now on, so no later outcome may reach the handler before the suspension.
    await asked.order.take(name, submitChild?.(step.flow ?? "") ?? Promise.resolve());
    throw this.#unwinding.suspend(name);
  }

  /** Takes a name, begins to store the errors that the handler has caught, and finds the name's stored outcome. */
  async #ask(name: string, kind: StepKind): Promise<Asked> {
    checkStepName(name);
    const key = kind === "step" ? this.#names.takeForStep(name) : this.#names.take(name);
    if (key === undefined) {
      const remedy = "in a loop, add the item or index to it";
      throw this.#deadLetter(`the name ${quote(name)} is used twice in one run; ${remedy}`);
    }

    // Only what the handler knew when it asked counts, so this comes before the first await.
    const barrier = this.#storeCaughtErrors(name, key);
    const deviation = this.#errors.deviation();

    this.#history ??= this.#load();
    const history = await this.#history;
    const stored = history.steps.get(key);
    if (stored === undefined && deviation !== undefined) {
      throw this.#unwinding.decide(deviation);
    }
    if (stored === undefined && this.#errors.laterDeviation() !== undefined) {
      await this.#refuseLaterDeviation();
    }

    // The broker would refuse a step only after its function has run.
    const storedKind = stored?.kind === "error" ? "step" : stored?.kind;
    if (storedKind !== undefined && storedKind !== kind) {
      const message = `${quote(key)} is stored as a ${storedKind} and now used as a ${kind}; give it a new name`;
      throw this.#unwinding.decide(new ConflictError(message, { code: "step_kind_mismatch" }));
    }

    const mayBegin = (): Promise<void> => barrier.then(() => this.#unwinding.throwIfInterrupted());
    return { ...history, key, ended: stored?.state === "waiting" ? undefined : stored, mayBegin };
  }

  /** Dead-letters the job unless the handler's other branches may still ask for what it has skipped. */
  async #refuseLaterDeviation(): Promise<void> {
    await setImmediate();

    const deviation = this.#errors.laterDeviation();
    if (deviation !== undefined && this.#inProgress === 1) {
      throw this.#unwinding.decide(deviation);
    }
  }

  /** Returns the store's barrier. After a failure, the run is ending by the time that it resolves. */
  #storeCaughtErrors(name: string, key: string): Promise<unknown> {
    const storing = this.#errors.goOn(name, key).map(async (caught) => {
      try {
        await this.#store.storeError(caught);
        this.#errors.markLasting(caught.error);
      } catch {
        this.#errors.putBack(caught); // middleware may call the handler again
      }
    });
    return Promise.allSettled([...storing, this.#store.barrier]);
  }

  async #load(): Promise<History> {
    const steps = await this.#store.load();
    const graceMs = this.#app.connection.transport.isDiverted ? TESTER_GRACE_MS : GRACE_MS;
    const order = new Order(steps.values(), graceMs);
    this.#unwinding.whenEnding(() => order.stopExpecting());
    return { steps, order };
  }

  /** Returns or throws the outcome of an earlier run in its turn. */
  #replay({ key, order, mayBegin }: Asked, ended: WireStep, decode: Decode): Promise<unknown> {
    const outcome = mayBegin().then(() => decode(ended));
    return order.take(key, outcome).finally(() => this.#errors.receiveResult(key));
  }

  /** Returns or throws an outcome that has just been stored in its turn. */
  #handOver({ key, order, steps }: Asked, outcome: Promise<unknown>): Promise<unknown> {
    return order.take(key, outcome).finally(() => {
      this.#errors.expectOnly(steps);
      this.#errors.receiveResult(key);
    });
  }

  /** Dead-letters the job even if the handler catches the error, and returns the error. */
  #deadLetter(reason: unknown): Error {
    return this.#unwinding.decide(new DeadLetter(reason));
  }
}
