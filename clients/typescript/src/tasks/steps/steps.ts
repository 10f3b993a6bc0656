import { setImmediate } from "node:timers/promises";
import { checkOptions } from "../../check.js";
import { ConflictError, InvalidRequestError } from "../../errors.js";
import type { StepKind, WireStep } from "../../handle/step.js";
import { RawJson } from "../../json.js";
import { abortable } from "../../wait.js";
import { DeadLetter } from "../../worker/outcomes.js";
import type { Flow, FlowJob } from "../flow.js";
import { currentStep, inStep } from "../flow-id.js";
import type { ArgsSchema } from "../schema.js";
import { checkStepName, needsWorkflows } from "./api.js";
import type { Run } from "./context.js";
import type { Thrown } from "./errors.js";
import { History } from "./history.js";
import {
  type ChildOptions,
  type ReceiveOptions,
  type StepMethods,
  type StepOptions,
  Suspended,
  type WaitForOptions,
} from "./methods.js";
import { keyOfPause, Names, quote } from "./names.js";
import { checkRetries, Retries } from "./retries.js";
import { Undo } from "./undo.js";
import type { StartedCall } from "./unwinding.js";
import { applySchema, checkSchema, encodeStepResult } from "./values.js";
import {
  childCall,
  type Decode,
  receiveCall,
  signalCall,
  sleepCall,
  type Topics,
  type WaitCall,
} from "./wait-calls.js";
import { Waits } from "./waits.js";
import { WatchedPromise } from "./watched.js";

/** How long an outcome waits for the handler to ask for an earlier one, with a broker and in a TaskTester. */
const GRACE_MS = 1000;
const TESTER_GRACE_MS = 100;

type StepFunction = () => unknown;
type StepArguments = [run: StepFunction] | [options: Partial<StepOptions>, run: StepFunction];

/** What exists once the job's steps are read. */
interface Loaded {
  readonly history: History;
  readonly waits: Waits;
}

/** A step or wait that the handler has asked for. */
interface Asked extends Loaded {
  /** The name under which its outcome is stored. */
  readonly key: string;
  /** What an earlier run has stored. */
  readonly stored: WireStep | undefined;
  /** Waits until the errors before it are stored, and throws if the run is ending. */
  readonly mayBegin: () => Promise<void>;
}

/** The steps and waits of one run of a handler. StepMethods describes them. */
export class Steps {
  /** Set once the run has learned that its job is being undone. */
  undo: Undo | undefined;

  readonly #run: Run;
  readonly #names = new Names();
  /** The steps whose function is running. */
  readonly #runningSteps = new Set<string>();
  /** The answers of `patched`, for which a run may ask again. */
  readonly #patches = new Map<string, Promise<boolean>>();
  #loaded: Promise<Loaded> | undefined;
  /** Set once that has resolved. */
  #history: History | undefined;

  constructor(run: Run) {
    this.#run = run;
  }

  /** Returns a job's methods, which get its Steps when they are called. They reject instead of throwing. */
  static methods(steps: () => Steps): Record<keyof StepMethods, (name: string, ...rest: never) => Promise<unknown>> {
    const wait = (name: string, describe: (run: Run) => WaitCall): Promise<unknown> =>
      steps().#start(name, async (call) => steps().#wait(describe(steps().#run), call));

    return {
      step: (name, ...rest: StepArguments) => steps().#start(name, (call) => steps().#step(name, rest, call)),
      now: (name) => steps().#start(name, (call) => steps().#now(name, call)),
      patched: (name) => steps().#start(name, () => steps().#patched(name)),
      sleep: (name, ms: number) => wait(name, () => sleepCall(name, ms)),
      waitFor: (name, options: WaitForOptions = {}) => wait(name, (run) => signalCall(run, name, options)),
      receive: (name, topics: Topics, options: ReceiveOptions = {}) =>
        wait(name, (run) => receiveCall(run, name, topics, options)),
      run: (name, child: FlowJob | Flow, options: ChildOptions = {}) =>
        wait(name, (run) => childCall(run, name, child, options)),
    };
  }

  /** Ends a run that has a result. Throws if the handler has not gone on as it did in an earlier run. */
  concludeReturned(): void {
    const { errors } = this.#run;
    const deviation = errors.deviation() ?? errors.laterDeviation();
    if (deviation !== undefined) {
      throw deviation;
    }
  }

  /** Ends a run that has thrown. It suspends the job, or throws the job's failure. */
  concludeThrown(thrown: unknown): Promise<void> {
    const { errors, store, unwinding } = this.#run;
    const isInterruption = thrown === unwinding.interruption;
    if (isInterruption && thrown instanceof Suspended) {
      return store.suspend(thrown.waits);
    }

    if (!errors.isLasting(thrown)) {
      const mayLackField = thrown instanceof TypeError && !isInterruption && !errors.isPending(thrown);
      throw (mayLackField && errors.deviation()) || thrown;
    }
    throw errors.deviation() ?? (thrown instanceof DeadLetter ? thrown : new DeadLetter(thrown));
  }

  #start(name: string, work: (call: StartedCall) => Promise<unknown>): Promise<unknown> {
    const outer = currentStep();
    const refusal = outer === undefined ? undefined : this.undo?.refuse(name);
    if (refusal !== undefined) {
      return WatchedPromise.of(Promise.reject(refusal));
    }

    if (outer !== undefined && this.#runningSteps.has(outer)) {
      this.#deadLetter(`${quote(name)} begins inside the step ${quote(outer)}; move it out of that step`);
    }
    return this.#run.unwinding.start(work);
  }

  async #step(name: string, rest: StepArguments, call: StartedCall): Promise<unknown> {
    const [options, run] = rest.length === 2 ? rest : [{}, rest[0]];
    checkStep(options, run);
    const { schema, retries = 0, undo } = options;

    const remedy = "let it accept the old result, or rename the step";
    const refusal = (problem: string): Error =>
      this.#deadLetter(`the stored result of step ${quote(name)} does not fit its schema: ${problem}; ${remedy}`);
    const decode: Decode = ({ value }) => applySchema(schema, value, refusal);

    const feature = undo !== undefined || retries > 0 ? "a step with retries or an undo" : undefined;
    const asked = await this.#ask(name, "step", feature);
    const { key, stored, history, waits } = asked;
    const pauseKey = keyOfPause(key);
    const pause = history.ask(pauseKey);
    if (stored !== undefined) {
      if (this.undo !== undefined) {
        const original = structuredClone(stored); // the handler may change the result that it gets
        this.undo.collect(key, undo && (async () => undo(await decode(original))));
      }
      return stored.kind === "error" ? this.#replayError(name, asked, stored) : this.#replay(asked, stored, decode);
    }
    if (this.undo !== undefined) {
      return this.undo.hold(call);
    }

    await asked.mayBegin();
    const repeats = new Retries(this.#run, waits, call, pauseKey, retries);
    if (pause !== undefined) {
      await repeats.resume(pause);
    }

    let called = await this.#call(name, run);
    while (called.ending.status === "rejected" && repeats.allows(called.ending.reason)) {
      await repeats.pause(called.ending.reason);
      called = await this.#call(name, run);
    }

    const { ending, durationMs } = called;
    if (ending.status === "rejected") {
      const isAwaited = (): boolean => call.promise.isAwaited;
      return this.#fail(asked, { name, key, error: ending.reason, durationMs, isAwaited });
    }

    const value = await this.#encode(name, schema, ending.value);
    const result = await this.#run.store.storeResult({
      name: key,
      kind: "step",
      value,
      durationMs,
      undo: undo && true,
    });
    return this.#handOver(asked, decode(result));
  }

  async #call(name: string, run: StepFunction): Promise<{ ending: PromiseSettledResult<unknown>; durationMs: number }> {
    this.#run.unwinding.throwIfInterrupted();

    const beganAt = performance.now();
    this.#runningSteps.add(name);
    const [ending] = await Promise.allSettled([inStep(this.#run.job, name, async () => run())]);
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
  async #fail({ key, history }: Asked, thrown: Thrown): Promise<never> {
    const { job, errors, store, unwinding } = this.#run;
    if (job.signal.aborted) {
      unwinding.decide(thrown.error instanceof Error ? thrown.error : job.signal.reason);
      throw thrown.error;
    }

    await store.barrier; // a receive that is taking its message must still be awaited when it gets that
    await history.order.take(key, Promise.resolve());
    errors.expectOnly(history.steps);
    errors.receivePending(thrown);
    this.#names.release(thrown.name);
    throw thrown.error;
  }

  async #now(name: string, call: StartedCall): Promise<Date> {
    const { connection } = this.#run.app;
    return new Date((await this.#step(name, [() => new Date(connection.now())], call)) as string);
  }

  #patched(name: string): Promise<boolean> {
    return this.#patches.getOrInsertComputed(name, () => this.#answerPatch(name));
  }

  async #answerPatch(name: string): Promise<boolean> {
    const { stored, history, mayBegin } = await this.#ask(name, "patch", "job.patched");
    const answer = stored === undefined ? !history.hasPassed() : stored.value === true;

    await mayBegin();
    if (stored !== undefined || this.undo !== undefined) {
      return answer;
    }

    const value = new RawJson(String(answer));
    const patch = await this.#run.store.exclusively((record) => record({ name, kind: "patch", value }));
    return patch.value === true;
  }

  async #wait(wait: WaitCall, call: StartedCall): Promise<unknown> {
    if (this.#history?.steps.get(wait.name)?.state === "completed") {
      call.noteStored();
    }

    const asked = await this.#ask(wait.name, wait.kind, wait.feature);
    const { stored, waits } = asked;
    if (stored !== undefined && stored.state !== "waiting") {
      this.undo?.collect(asked.key, undefined);
      return this.#replay(asked, stored, wait.decode);
    }
    if (this.undo !== undefined) {
      return abortable(this.undo.hold(call), wait.signal);
    }
    return waits.add(wait, stored, call, (step) => this.#handOver(asked, wait.decode(step)));
  }

  /**
   * Takes a name, begins to store the errors that the handler has caught, and finds what is stored under the name.
   * `feature` names the call if brokers of 0.7.0 lack it.
   */
  async #ask(name: string, kind: StepKind, feature: string | undefined): Promise<Asked> {
    const { errors, unwinding } = this.#run;
    checkStepName(name);
    const key = kind === "step" ? this.#names.takeForStep(name) : this.#names.take(name);
    if (key === undefined) {
      const remedy = "in a loop, add the item or index to it";
      throw this.#deadLetter(`the name ${quote(name)} is used twice in one run; ${remedy}`);
    }

    // Only what the handler knew when it asked counts, so this comes before the first await.
    const barrier = this.#storeCaughtErrors(name, key);
    const deviation = errors.deviation();

    this.#loaded ??= this.#load();
    const loaded = await this.#loaded;
    if (feature !== undefined && !loaded.history.hasWorkflows) {
      throw unwinding.decide(needsWorkflows(feature));
    }

    const stored = loaded.history.ask(key);
    const begins = stored === undefined && this.undo === undefined;
    if (begins && deviation !== undefined) {
      throw unwinding.decide(deviation);
    }
    if (begins && kind !== "patch" && errors.laterDeviation() !== undefined) {
      await this.#refuseLaterDeviation();
    }

    // The broker would refuse a step only after its function has run.
    const storedKind = stored?.kind === "error" ? "step" : stored?.kind;
    if (storedKind !== undefined && storedKind !== kind) {
      const message = `${quote(key)} is stored as a ${storedKind} and now used as a ${kind}; give it a new name`;
      throw unwinding.decide(new ConflictError(message, { code: "step_kind_mismatch" }));
    }

    const mayBegin = (): Promise<void> => barrier.then(() => unwinding.throwIfInterrupted());
    return { ...loaded, key, stored, mayBegin };
  }

  /** Dead-letters the job unless the handler's other branches may still ask for what it has skipped. */
  async #refuseLaterDeviation(): Promise<void> {
    const { errors, unwinding } = this.#run;
    await setImmediate();

    const deviation = errors.laterDeviation();
    if (deviation !== undefined && unwinding.inProgress === 1) {
      throw unwinding.decide(deviation);
    }
  }

  /** Returns the store's barrier. After a failure, the run is ending by the time that it resolves. */
  #storeCaughtErrors(name: string, key: string): Promise<unknown> {
    const { errors, store } = this.#run;
    const storing = errors.goOn(name, key).map(async (caught) => {
      try {
        await store.storeError(caught);
        errors.markLasting(caught.error);
      } catch {
        errors.putBack(caught); // middleware may call the handler again
      }
    });
    return Promise.allSettled([...storing, store.barrier]);
  }

  async #load(): Promise<Loaded> {
    const beganAt = performance.now();
    const stored = await this.#run.store.load();
    const history = new History(stored, this.#run.isSimulated ? TESTER_GRACE_MS : GRACE_MS, beganAt);
    this.#history = history;
    this.#run.unwinding.whenEnding(() => history.order.stopExpecting());

    if (stored.undos !== undefined) {
      this.undo = new Undo(this.#run, history, stored.undos);
    }
    return { history, waits: new Waits(this.#run, history) };
  }

  /** Returns or throws the outcome of an earlier run in its turn. */
  #replay({ key, history, mayBegin }: Asked, ended: WireStep, decode: Decode): Promise<unknown> {
    const outcome = mayBegin().then(() => decode(ended));
    return history.order.take(key, outcome).finally(() => {
      history.noteReplayed(key);
      this.#run.errors.receiveResult(key);
    });
  }

  /** Throws a step's stored error in its turn. */
  async #replayError(name: string, { key, history, mayBegin }: Asked, stored: WireStep): Promise<never> {
    await history.order.take(key, mayBegin());
    history.noteReplayed(key);
    this.#names.release(name);
    throw this.#run.errors.receiveStored(stored, history.steps);
  }

  /** Returns or throws an outcome that has just been stored in its turn. */
  #handOver({ key, history }: Asked, outcome: Promise<unknown>): Promise<unknown> {
    return history.order.take(key, outcome).finally(() => {
      this.#run.errors.expectOnly(history.steps);
      this.#run.errors.receiveResult(key);
    });
  }

  /** Dead-letters the job even if the handler catches the error, and returns the error. */
  #deadLetter(reason: unknown): Error {
    return this.#run.unwinding.decide(new DeadLetter(reason));
  }
}

function checkStep(options: Partial<StepOptions>, run: StepFunction): void {
  if (typeof run !== "function") {
    throw new InvalidRequestError('a step takes a function last, as in job.step("charge", () => charge(order))');
  }
  checkOptions(options, { schema: true, retries: true, undo: true });
  checkSchema(options.schema);
  checkRetries(options.retries ?? 0);

  if (options.undo !== undefined && typeof options.undo !== "function") {
    throw new InvalidRequestError("undo must be a function that takes the step's result");
  }
}
