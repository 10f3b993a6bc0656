import { inspect } from "node:util";
import { boundText, describe } from "./outcomes.js";

/** The details of a log event. A worker's include `queue` and `group`, and `error` holds the value that was thrown. */
export type LogFields = Readonly<Record<string, unknown>>;

/** Receives the log events of a client or worker. `console` and winston fit as they are. */
export interface Logger {
  /** Reports a failed job or request that the worker recovers from. */
  warn(message: string, fields: LogFields): unknown;
  /** Reports a problem that needs an operator or a change of code. */
  error(message: string, fields: LogFields): unknown;
}

/** Writes to standard error, with control characters escaped. */
export const consoleLogger: Logger = {
  warn: (message, fields) => console.warn(format(message, fields)),
  error: (message, fields) => console.error(format(message, fields)),
};

function format(message: string, fields: LogFields): string {
  const { error } = fields;
  const shown: Record<string, unknown> = { ...fields };
  if ("error" in fields) {
    shown.error = describe(error);
  }
  // Only a handler's stack is of use to the application.
  if ("attempt" in fields && error instanceof Error && typeof error.stack === "string") {
    shown.stack = boundText(error.stack);
  }
  return `waggle: ${message} ${inspect(shown, { breakLength: 120 })}`;
}

/** Returns a logger that adds the common fields, and never throws or rejects. */
export function safeLogger(logger: Logger, common: LogFields): Logger {
  async function write(level: keyof Logger, message: string, fields: LogFields): Promise<void> {
    try {
      await logger[level](message, { ...common, ...fields });
    } catch {
      // There is nowhere left to report it.
    }
  }

  return {
    warn: (message, fields) => write("warn", message, fields),
    error: (message, fields) => write("error", message, fields),
  };
}
