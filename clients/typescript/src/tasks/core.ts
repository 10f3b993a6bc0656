import { checkOptions } from "../check.js";
import type { Client } from "../client.js";
import { InvalidRequestError } from "../errors.js";
import { consoleLogger, type Logger, safeLogger } from "../worker/log.js";
import { AppLimits } from "./app-limits.js";
import { Connection, clientOfEnvironment } from "./connection.js";
import type { LocalTask } from "./definition.js";
import type { Middleware } from "./middleware.js";
import { checkPriority, checkShortName, type Priority } from "./names.js";
import { TaskOutbox } from "./outbox.js";

/** The options of an App. */
export interface AppOptions {
  /** The default reads `WAGGLE_URL`, `WAGGLE_TOKEN` or `WAGGLE_TOKEN_FILE`, and `WAGGLE_TENANT` at its first use. */
  client?: Client | undefined;
  /** Receives warnings and errors. By default they go to standard error. */
  logger?: Logger | undefined;
  /** The brokers' `--schema`, for `task.submitIn`. The default is "waggle". */
  outboxSchema?: string | undefined;
  /**
   * The application's own table for `task.submitIn`, such as "public.outbox". It needs the columns that
   * `waggle outbox ddl` prints, and an entry in the brokers' connectors file. The default is the built-in outbox.
   */
  outbox?: string | undefined;
}

/** What an app shares with its tasks, flows and workers, and keeps out of its public type. */
export class AppCore {
  readonly name: string;
  readonly logger: Logger;
  readonly outbox: TaskOutbox;
  /** The client that the application has given, and may use itself. */
  readonly givenClient: Client | undefined;
  /** The tasks that have a handler, by name. */
  readonly tasks = new Map<string, LocalTask>();
  readonly limits: AppLimits = new AppLimits(this);
  /** The outermost comes first. */
  readonly middleware: Middleware[] = [];
  /** Set while a TaskTester has the app. */
  testConnection: Connection | undefined;
  #connection: Connection | undefined;

  constructor(name: string, options: AppOptions) {
    checkOptions(options, { client: true, logger: true, outboxSchema: true, outbox: true });
    const logger = options.logger ?? consoleLogger;
    if (typeof logger.warn !== "function" || typeof logger.error !== "function") {
      throw new InvalidRequestError("logger needs warn and error methods");
    }

    this.name = checkShortName("an app's name", name);
    this.logger = safeLogger(logger, { app: name });
    this.outbox = new TaskOutbox(options.outbox, options.outboxSchema);
    this.givenClient = options.client;
    if (options.client !== undefined) {
      this.#connection = new Connection(name, options.client, this.logger);
    }
  }

  /** Where the app's jobs go. */
  get connection(): Connection {
    if (this.testConnection !== undefined) {
      return this.testConnection;
    }

    this.#connection ??= new Connection(this.name, clientOfEnvironment(this.logger), this.logger);
    return this.#connection;
  }

  /** Returns the name of a priority's queue. */
  queue(priority: Priority): string {
    return `${this.name}.${checkPriority(priority)}`;
  }
}

/** The cores by App, for the testing module. */
export const cores: WeakMap<object, AppCore> = new WeakMap();
