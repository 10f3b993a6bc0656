/** Runs named functions as jobs, alone or in flows. Start with `App`. */
export { App } from "./tasks/app.js";
export type { AppOptions } from "./tasks/core.js";
export type { DeliveredTaskJob, RemoteTaskOptions, TaskHandler, TaskJob, TaskOptions } from "./tasks/definition.js";
export type { Flow, FlowJob, FlowOptions } from "./tasks/flow.js";
export type { FlowHandle, FlowWaitOptions } from "./tasks/flow-handle.js";
export type { FlowState, FlowStatus, StageStatus } from "./tasks/flow-status.js";
export type { TaskHandle } from "./tasks/handle.js";
export type { JobFilter, ListedJob } from "./tasks/job-list.js";
export type { Limit, LimitValue } from "./tasks/limit.js";
export type { MessageOptions } from "./tasks/messages.js";
export type { Middleware, OutgoingJob } from "./tasks/middleware.js";
export type { LimitControl, LimitHandle, LimitOverride, NamedLimit } from "./tasks/named-limit.js";
export type { Priority } from "./tasks/names.js";
export { JobFailedError, type JobOutcome, type Outcomes } from "./tasks/outcomes.js";
export type { ArgsSchema } from "./tasks/schema.js";
export {
  type ChildOptions,
  type ErrorClass,
  type JobMessage,
  type PlainStepOptions,
  type ReceiveOptions,
  SignalTimeoutError,
  StepFailedError,
  type StepMethods,
  type StepOptions,
  Suspended,
  type TopicSchemas,
  Undoing,
  type WaitForOptions,
} from "./tasks/steps/methods.js";
export type { Tags } from "./tasks/tags.js";
export type { Task, TaskJobOptions, TaskSubmitInOptions, TaskSubmitOptions } from "./tasks/task.js";
export type { NoArgs } from "./tasks/types.js";
export type { TaskWorker, TaskWorkerOptions } from "./tasks/worker.js";
