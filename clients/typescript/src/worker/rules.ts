// Applies a job's rules to a handler call that did not return.
import type { Ending } from "./call.js";
import type { Message } from "./compact.js";
import type { LogFields } from "./log.js";
import { defaultBackoffMs, type JobRules } from "./options.js";
import { boundText, checkDelay, describe, type Outcome, requestedOutcome } from "./outcomes.js";

/** Logs a failure, and returns its outcome. `timeout` is set if the call's time limit has passed. */
export function outcomeOfFailure(
  message: Message,
  ending: Ending,
  timeout: Error | undefined,
  rules: JobRules,
): Outcome {
  let outcome = plainOutcome(message, ending, timeout, rules);

  if (outcome.status === "failed" && rules.retryLimit !== undefined) {
    outcome = { ...outcome, retryLimit: rules.retryLimit };
  }
  if (outcome.error !== undefined && rules.describeFailure !== undefined) {
    const text = ending.kind === "threw" ? rules.describeFailure(ending.thrown) : "the handler ignored job.signal";
    const hidesTimeout = timeout !== undefined && !text.startsWith(timeout.name);
    outcome = { ...outcome, error: hidesTimeout ? boundText(`${timeout}: ${text}`) : text };
  }
  return outcome;
}

function plainOutcome(message: Message, ending: Ending, timeout: Error | undefined, rules: JobRules): Outcome {
  if (ending.kind !== "threw") {
    const error = "handler timeout exceeded, and the handler ignored job.signal";
    return { status: "failed", ...backoff(message, rules), error };
  }

  const { thrown } = ending;
  const requested = requestedOutcome(thrown);
  if (requested?.status !== "retry") {
    rules.logger.warn("handler failed", { ...fieldsOf(message), error: thrown });
  }
  if (requested !== undefined) {
    return requested;
  }

  const text = describe(thrown);
  const hidesTimeout = timeout !== undefined && !text.includes(timeout.message);
  const error = hidesTimeout ? boundText(`handler timeout exceeded: ${text}`) : text;
  return { status: "failed", ...backoff(message, rules), error };
}

function backoff(message: Message, rules: JobRules): Pick<Outcome, "delayMs" | "preferQueueBackoff"> {
  const attempt = message.attempt - (message.uncountedAttempts ?? 0);
  const delayMs = customBackoffMs(rules, attempt);
  return delayMs === undefined
    ? { delayMs: checkDelay(defaultBackoffMs(attempt)), preferQueueBackoff: true }
    : { delayMs };
}

/** Returns the delay of the application's own `backoffMs`, or undefined if it has none or that fails. */
export function customBackoffMs({ backoffMs, logger }: JobRules, attempt: number): number | undefined {
  try {
    return backoffMs === defaultBackoffMs ? undefined : checkDelay(backoffMs(attempt));
  } catch (error) {
    logger.error("backoffMs failed; using the default", { error });
    return undefined;
  }
}

/** Returns what identifies a delivery in the log. */
export function fieldsOf(message: Message): LogFields {
  return { partition: message.partition, transactionId: message.transactionId, attempt: message.attempt };
}
