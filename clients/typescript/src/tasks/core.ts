import { checkOptions } from "../check.js";
import type { Client } from "../client.js";
import { InvalidRequestError } from "../errors.js";
import { consoleLogger, type Logger, safeLogger } from "../worker/log.js";
import { Connection, clientOfEnvironment } from "./connection.js";
import type { LocalTask } from "./definition.js";
import type { Middleware } from "./middleware.js";
import { checkPriority, checkShortName, type Priority } from "./names.js";

/** The options of an App. */
export interface AppOptions {
  /** The default reads `WAGGLE_URL`, `WAGGLE_TOKEN` or `WAGGLE_TOKEN_FILE`, and `WAGGLE_TENANT` at its first use. */
  client?: Client | undefined;
  /** Receives warnings and errors. By default they go to standard error. */
  logger?: Logger | undefined;
  /** The brokers' `--schema`, for `task.submitIn`. The default is "waggle". */
  outboxSchema?: string | undefined;
}

/** What an app shares with its tasks, flows and workers, and keeps out of its public type. */
export class AppCore {
  readonly name: string;
  readonly logger: Logger;
  readonly outboxSchema: string | undefined;
  /** The tasks that have a handler, by name. */
  readonly tasks = new Map<string, LocalTask>();
  /** The outermost comes first. */
  readonly middleware: Middleware[] = [];
  /** Set while a TaskTester has the app. */
  testConnection: Connection | undefined;
  #connection: Connection | undefined;

  constructor(name: string, options: AppOptions) {
    checkOptions(options, ["client", "logger", "outboxSchema"]);
    const logger = options.logger ?? consoleLogger;
    if (typeof logger.warn !== "function" || typeof logger.error !== "function") {
      throw new InvalidRequestError("logger needs warn and error methods");
    }

    this.name = checkShortName("an app's name", name);
    this.logger = safeLogger(logger, { app: name });
    this.outboxSchema = options.outboxSchema;
    if (options.client !== undefined) {
      this.#connection = new Connection(name, options.client, this.logger);
    }
  }

  /** Where the app's jobs go. */
  get connection(): Connection {
    if (this.testConnection !== undefined) {
      return this.testConnection;
    }

    this.#connection ??= new Connection(this.name, clientOfEnvironment(), this.logger);
    return this.#connection;
  }

  /** Returns the name of a priority's queue. */
  queue(priority: Priority): string {
    return `${this.name}.${checkPriority(priority)}`;
  }
}

/** The cores by App, for the testing module. */
export const cores: WeakMap<object, AppCore> = new WeakMap();
