// The options and the handler of a task.
import { checkName, checkOptions, checkPositive, type OptionNames } from "../check.js";
import { InvalidRequestError } from "../errors.js";
import type { ActiveJob, DeliveredJob } from "../worker/job.js";
import { safeLogger } from "../worker/log.js";
import { defaultBackoffMs, type JobRules, MAX_DURATION_MS } from "../worker/options.js";
import type { LimitOption } from "./app-limits.js";
import { ArgsCodec } from "./args.js";
import type { AppCore } from "./core.js";
import type { LimitValue, TaskLimit } from "./limit.js";
import { withDefaults } from "./limit-defaults.js";
import { checkPriority, checkShortName, type Priority } from "./names.js";
import type { Outcomes } from "./outcomes.js";
import type { ArgsSchema } from "./schema.js";
import { describeWithStack } from "./stack.js";
import { isErrorClass } from "./steps/failures.js";
import type { ErrorClass, StepMethods } from "./steps/methods.js";
import type { Task } from "./task.js";

/** The names in RemoteTaskOptions. */
export const REMOTE_OPTIONS: OptionNames<RemoteTaskOptions> = {
  args: true,
  priority: true,
  limit: true,
  limitDefaults: true,
};

const SCHEDULE_OPTIONS = { cron: true, timezone: true, catchUp: true, overlap: true } as const;
const HANDLER_OPTIONS = {
  ignoreUnknownArgs: true,
  retries: true,
  backoffMs: true,
  timeoutMs: true,
  errors: true,
} as const;
const OPTIONS: OptionNames<TaskOptions> = { ...REMOTE_OPTIONS, ...HANDLER_OPTIONS, ...SCHEDULE_OPTIONS };
const DEFAULT_TIMEOUT_MS = 600_000;
const MAX_RETRIES = 2 ** 31 - 1;

/** The options of a task that runs in another program. `By` is the names that `limit.by` may have. */
export interface RemoteTaskOptions<Input = unknown, Args = unknown, By extends string = never> {
  /** Validates the arguments after JSON has encoded and decoded them. By default, only the compiler checks them. */
  args?: ArgsSchema<Input, Args> | undefined;
  /** The priority of jobs that are given none. The default is "normal". */
  priority?: Priority | undefined;
  /**
   * One limit or a list of up to four, which workers state when they start. A job starts when all have room. On a
   * remote task, repeat the worker's limits, so that one value's backlog delays no other. The default is none.
   */
  limit?: LimitOption<By> | undefined;
  /**
   * The values under which limits count the jobs that omit a `by` argument. The handler does not get them. The default
   * is that of `args`, or else a literal in the handler's parameter, as in `({ customer = "free" }) => …`, or else null.
   */
  limitDefaults?: { readonly [Name in By]?: LimitValue | undefined } | undefined;
}

/** The options of a task. */
export interface TaskOptions<Input = unknown, Args = unknown, By extends string = never>
  extends RemoteTaskOptions<Input, Args, By> {
  /** Runs a job although `args` drops some of its arguments or nested fields. By default, its attempt fails. */
  ignoreUnknownArgs?: boolean | undefined;
  /** How often a failed job is tried again. The default is the queue's `retryLimit`, which an app sets to 19. */
  retries?: number | undefined;
  /** Returns the delay after a failed attempt, counted from 1. The default is the queue's: 1 s doubling to 4 hours. */
  backoffMs?: ((attempt: number) => number) | undefined;
  /** Aborts `job.signal` after this time, as a worker's `handlerTimeoutMs` does. The default is 10 minutes. */
  timeoutMs?: number | undefined;
  /**
   * The application's classes of the errors that the handler catches from steps. A later run rebuilds a stored error
   * with its class or the nearest base in this list, without calling the constructor. Others become a StepFailedError.
   */
  errors?: readonly ErrorClass[] | undefined;
  /** Runs the task without arguments on this schedule, which a worker stores when it starts. The default is none. */
  cron?: string | undefined;
  /** The IANA time zone of `cron`. The default is UTC. */
  timezone?: string | undefined;
  /**
   * Which ticks run after workers or brokers were down. With "last", a tick is skipped while the job of the previous
   * one has not started. "all" runs every tick, and "none" is "last" without the tick that brokers have missed. The
   * default is the stored policy, or "last" for a new schedule.
   */
  catchUp?: "last" | "all" | "none" | undefined;
  /** With false, each job of `cron` waits until the previous one has ended, with its retries and waits. Default true. */
  overlap?: boolean | undefined;
}

/** The options of a task whose `limit.by` may have these names. */
export type OptionsBy<By extends string> = TaskOptions<unknown, unknown, By>;

/** The job that a task's handler works on. */
export interface TaskJob extends ActiveJob {
  /** The task's name. */
  readonly task: string;
  /** See DeliveredTaskJob. A worker always sets them, and a job that a test writes as a literal may lack them. */
  readonly tags?: Readonly<Record<string, string>>;
  /**
   * Fetches the outcomes of the flow's previous stage. There are none in a first stage or outside a flow. Pass that
   * stage's task to get its result type; the job is then dead-lettered if the stage has any other task.
   */
  outcomes<Result = unknown>(task?: Task<never, Result>): Promise<Outcomes<Result>>;
}

/** A TaskJob with steps and the fields that a literal may lack. A handler that is written inline gets this type. */
export interface DeliveredTaskJob extends TaskJob, DeliveredJob, StepMethods {
  /** The job's first message ID, which retries and replays keep. Use it to make a repeated effect harmless. */
  readonly idempotencyKey: string;
  /** The tags, which the jobs and flows that the handler submits inherit. The object is empty if there are none. */
  readonly tags: Readonly<Record<string, string>>;
}

/** Runs a task. Its return value is the job's result. It may throw RetryAfter, Snooze and DeadLetter. */
export type TaskHandler<Args, Result> = (args: Args, job: TaskJob) => Result;

/** Any handler that a task can have. */
export type DeliveredTaskHandler<Args, Result> = (args: Args, job: DeliveredTaskJob) => Result;

/** A schedule as the broker takes it. */
export interface TaskSchedule {
  task: string;
  cron: string;
  timezone: string | undefined;
  priority: Priority;
  /** Brokers of 0.6.0 refuse this and `noOverlap`, so neither is sent by default. */
  catchUp: string | undefined;
  noOverlap: true | undefined;
}

/** A task's checked options. */
export interface Definition {
  readonly name: string;
  readonly args: ArgsCodec;
  readonly priority: Priority;
  readonly limits: readonly TaskLimit[];
  readonly errors: readonly ErrorClass[];
  readonly schedule: TaskSchedule | undefined;
  readonly rules: JobRules & { readonly handlerTimeoutMs: number };
}

/** A task that runs in this program. */
export interface LocalTask extends Definition {
  readonly handler: DeliveredTaskHandler<never, unknown>;
}

/** Applies the defaults. Throws an InvalidRequestError for an invalid or unknown option. */
export function define(
  app: AppCore,
  name: string,
  options: OptionsBy<string>,
  handler?: LocalTask["handler"],
): Definition {
  checkShortName("a task's name", name);
  checkOptions(options, OPTIONS);

  const { retries, backoffMs = defaultBackoffMs, timeoutMs = DEFAULT_TIMEOUT_MS, errors = [] } = options;
  const priority = checkPriority(options.priority ?? "normal");
  if (retries !== undefined && !(Number.isInteger(retries) && retries >= 0 && retries <= MAX_RETRIES)) {
    throw new InvalidRequestError(`retries must be an integer from 0 to ${MAX_RETRIES}`);
  }
  if (typeof backoffMs !== "function") {
    throw new InvalidRequestError("backoffMs must be a function of the attempt, such as () => 1000");
  }
  if (!Array.isArray(errors) || !errors.every(isErrorClass)) {
    throw new InvalidRequestError("errors must be a list of subclasses of Error, such as [CardError]");
  }

  const sources = { given: options.limitDefaults, schema: options.args, handler };
  const limits = withDefaults(name, app.limits.resolve(name, options.limit), sources);
  const withoutDefault = limits.filter((limit) => limit.default === undefined).flatMap(({ by }) => by ?? []);

  const taskLogger = safeLogger(app.logger, { task: name });
  return {
    name,
    args: new ArgsCodec(name, options.args, options.ignoreUnknownArgs, withoutDefault),
    priority,
    limits,
    errors: [...errors],
    schedule: scheduleOf(name, priority, options),
    rules: {
      handlerTimeoutMs: checkPositive("timeoutMs", timeoutMs, MAX_DURATION_MS),
      backoffMs,
      retryLimit: retries,
      describeFailure: describeWithStack,
      logger: taskLogger,
    },
  };
}

function scheduleOf(task: string, priority: Priority, options: OptionsBy<string>): TaskSchedule | undefined {
  const { cron, timezone, catchUp, overlap = true } = options;
  if (cron === undefined) {
    const given = (["timezone", "catchUp", "overlap"] as const).find((name) => options[name] !== undefined);
    if (given !== undefined) {
      throw new InvalidRequestError(`${given} applies to a schedule; give cron too`);
    }
    return undefined;
  }

  if (![undefined, "last", "all", "none"].includes(catchUp)) {
    throw new InvalidRequestError('catchUp must be "last", "all" or "none"');
  }
  if (typeof overlap !== "boolean") {
    throw new InvalidRequestError("overlap must be true or false");
  }
  return { task, cron: checkName("cron", cron), timezone, priority, catchUp, noOverlap: overlap ? undefined : true };
}
