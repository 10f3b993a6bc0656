export { Client, type ClientOptions } from "./client.js";
export {
  ClosedError,
  ConflictError,
  DeliveryMismatchError,
  DuplicateError,
  type ErrorDetails,
  type FailedPrecondition,
  FilterConflictError,
  ForbiddenError,
  InvalidRequestError,
  JobCancelledError,
  LeaseLostError,
  NotFoundError,
  OrderLostError,
  PreconditionError,
  QueueFullError,
  TooLargeError,
  UnauthorizedError,
  UnavailableError,
  UnsupportedError,
  WaggleError,
  WaitTimeoutError,
} from "./errors.js";
export type { ConfigureGroupOptions, GroupChanges, GroupSettings } from "./group.js";
export type { JobHandle, StatusOptions } from "./handle/handle.js";
export type { CancelState, FinalJobState, JobAttempt, JobState, JobStatus } from "./handle/status.js";
export type { JobStep, StepKind } from "./handle/step.js";
export type { WaitOptions } from "./handle/waiter.js";
export type {
  Kv,
  KvCreateOptions,
  KvDeleteOptions,
  KvEntry,
  KvIncrementOptions,
  KvListOptions,
  KvPutOptions,
  KvWriteOptions,
  KvWriteResult,
  Page,
  PageOptions,
} from "./kv.js";
export type { MessageOptions, Metadata, SendResult } from "./message.js";
export type { Queue, QueueChanges, QueueOptions, SendItem, SendOptions, SubmitOptions } from "./queue.js";
export type { Schedule, ScheduleDefinition, ScheduleSummary, Schedules } from "./schedules.js";
export type { ScheduledTimer, Timer, TimerListOptions, TimerOptions, TimerSummary, Timers } from "./timers.js";
export type { Token } from "./token.js";
export type {
  Ackable,
  Transaction,
  TransactionKvResult,
  TransactionResult,
  TransactionTimerResult,
} from "./transaction.js";
export type { CallOptions } from "./transport.js";
export type { ActiveHandler, ActiveJob, DeliveredJob, Handler, Job } from "./worker/job.js";
export type { LogFields, Logger } from "./worker/log.js";
export type { Delivery, WorkerOptions } from "./worker/options.js";
export { DeadLetter, HandlerTimeoutError, RetryAfter, Snooze } from "./worker/outcomes.js";
export { type ServeOptions, WorkerPool, type WorkerPoolOptions } from "./worker/pool.js";
export { type RunOptions, Worker } from "./worker/worker.js";
