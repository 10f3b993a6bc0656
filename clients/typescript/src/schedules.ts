// Schedules, each of which pushes a message at every tick of a cron expression.
import { checkName, checkOptions, type OptionNames } from "./check.js";
import { NotFoundError } from "./errors.js";
import { stringifyJson } from "./json.js";
import { decodePayload, encodeMetadata, encodePayload, METADATA_OPTIONS, type Metadata } from "./message.js";
import { type ScheduledTimer, scheduledTimerOf, type WireTimerResult } from "./timers.js";
import { type CallOptions, pathSegment, readJson, signalOf, type Transport } from "./transport.js";

const DEFINITION_FIELDS: OptionNames<ScheduleDefinition> = {
  cron: true,
  queue: true,
  data: true,
  timezone: true,
  catchUp: true,
  paused: true,
  ...METADATA_OPTIONS,
};

/** When a schedule fires, and what it pushes. */
export interface ScheduleDefinition<T = unknown> extends Metadata {
  /** Five fields as in crontab, or a descriptor such as `@daily` or `@every 30s`. */
  cron: string;
  /** The queue that receives the messages. */
  queue: string;
  /** The payload, of up to 64 KiB: a JSON value, or a Uint8Array. The default is `{}`. */
  data?: T;
  /** An IANA name. The default is UTC. */
  timezone?: string | undefined;
  /** Which missed ticks fire after an outage. The default is `last`. */
  catchUp?: "last" | "all" | "none" | undefined;
  /** True stops the ticks, which are not caught up, and false resumes them. By default, a pause stays. */
  paused?: boolean | undefined;
}

/** A schedule as a listing shows it. */
export interface ScheduleSummary {
  name: string;
  cron: string;
  queue: string;
  partition: string | undefined;
  timezone: string;
  catchUp: "last" | "all" | "none";
  paused: boolean;
  /** Why a broker has paused the schedule, if one has. */
  pausedReason?: string;
  nextAt: Date | undefined;
  lastAt: Date | undefined;
  /** The number of ticks that are dead or still retried. */
  failedTicks: number;
  /** Why the schedule does not fire. */
  lastError: string | undefined;
}

/** A schedule with its message. */
export interface Schedule<T = unknown> extends ScheduleSummary, Omit<Metadata, "partition"> {
  data: T;
}

interface WireSchedule
  extends Pick<ScheduleSummary, "name" | "cron" | "queue" | "timezone" | "catchUp" | "paused">,
    Omit<Metadata, "partition"> {
  partition: string | null;
  nextAt: string | null;
  lastAt: string | null;
  pausedReason?: string | null;
  failedTicks?: number;
  lastError?: string | null;
  payload: unknown;
  wire?: { encoding?: string };
}

/** The schedules of a tenant. Get them from `client.schedules`. */
export class Schedules {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Creates or replaces a schedule. It is safe to call at every start of an application. */
  async put<T>(name: string, definition: ScheduleDefinition<T>, options: CallOptions = {}): Promise<Schedule<T>> {
    const signal = signalOf(options);
    checkOptions(definition, DEFINITION_FIELDS);
    const { cron, queue, data = {}, timezone, catchUp, paused } = definition;

    const path = pathOf(name);
    const message = { queue: checkName("queue", queue), ...encodeMetadata(definition), ...encodePayload(data) };
    const body = stringifyJson({ cron, timezone, catchUp, paused, ...message });

    if (data instanceof Uint8Array) {
      await this.#transport.requireBinarySupport(signal);
    }
    const response = await this.#transport.request({ method: "PUT", path, body, signal, repeatable: true });
    return scheduleOf(readJson(response, isSchedule));
  }

  /** Returns the schedule, or undefined if there is none. */
  async get<T = unknown>(name: string, options: CallOptions = {}): Promise<Schedule<T> | undefined> {
    const signal = signalOf(options);
    try {
      const response = await this.#transport.request({ method: "GET", path: pathOf(name), signal, repeatable: true });
      return scheduleOf(readJson(response, isSchedule));
    } catch (error) {
      // A proxy's 404 says nothing about the schedule.
      if (error instanceof NotFoundError && error.code === "schedule_not_found") {
        return undefined;
      }
      throw error;
    }
  }

  /** Returns all schedules by name, without their messages. */
  async list(options: CallOptions = {}): Promise<ScheduleSummary[]> {
    const signal = signalOf(options);
    const schedules: ScheduleSummary[] = [];
    let after = "";

    do {
      const request = { method: "GET", path: "/api/v1/schedules", query: { after }, signal, repeatable: true };
      const page = readJson<{ schedules: WireSchedule[]; nextAfter: string | null }>(
        await this.#transport.request(request),
        (body) => body.schedules.every(isSchedule) && !(after && body.nextAfter === after),
      );

      schedules.push(...page.schedules.map(summaryOf));
      after = page.nextAfter ?? "";
    } while (after);
    return schedules;
  }

  /** Removes the schedule, and reports whether it existed. After a lost response and a retry, the result is false. */
  async delete(name: string, options: CallOptions = {}): Promise<boolean> {
    const signal = signalOf(options);
    const response = await this.#transport.request({ method: "DELETE", path: pathOf(name), signal, repeatable: true });
    return readJson<{ deleted: boolean }>(response, ({ deleted }) => typeof deleted === "boolean").deleted;
  }

  /** Pushes the schedule's message once, in addition to its ticks. It is not retried once it may have been applied. */
  async run(name: string, options: CallOptions = {}): Promise<ScheduledTimer> {
    const signal = signalOf(options);
    const path = `${pathOf(name)}/run`;
    const response = await this.#transport.request({ method: "POST", path, signal, repeatable: false });
    return scheduledTimerOf(readJson<WireTimerResult>(response, (body) => "timerKey" in body));
  }
}

function pathOf(name: string): string {
  return `/api/v1/schedules/${pathSegment(name)}`;
}

function isSchedule(body: WireSchedule): boolean {
  return typeof body.cron === "string";
}

function summaryOf(schedule: WireSchedule): ScheduleSummary {
  return {
    name: schedule.name,
    cron: schedule.cron,
    queue: schedule.queue,
    partition: schedule.partition ?? undefined,
    timezone: schedule.timezone,
    catchUp: schedule.catchUp,
    paused: schedule.paused,
    ...(schedule.pausedReason ? { pausedReason: schedule.pausedReason } : {}),
    nextAt: schedule.nextAt ? new Date(schedule.nextAt) : undefined,
    lastAt: schedule.lastAt ? new Date(schedule.lastAt) : undefined,
    failedTicks: schedule.failedTicks ?? 0,
    lastError: schedule.lastError ?? undefined,
  };
}

function scheduleOf<T>(schedule: WireSchedule): Schedule<T> {
  const { key, headers, schemaVersion, payload, wire } = schedule;
  return { ...summaryOf(schedule), data: decodePayload(payload, wire) as T, key, headers, schemaVersion };
}
