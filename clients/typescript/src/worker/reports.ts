// The results and progress that handlers report.

import { TooLargeError } from "../errors.js";
import type { ResponseHeaders } from "../http/exchange.js";
import { RawJson, stringifyJson } from "../json.js";
import { printable } from "../refusal.js";
import type { Logger } from "./log.js";

const MAX_VALUE_BYTES = 4 << 20;
const MAX_BYTES = {
  result: MAX_VALUE_BYTES,
  progress: 4 << 10,
  "step's result": MAX_VALUE_BYTES,
  "signal's value": MAX_VALUE_BYTES,
  message: MAX_VALUE_BYTES,
};

/** Brokers of 0.7.0 refuse a larger value, and a status leaves it out. */
const LARGE_VALUE_BYTES = 64 << 10;

/** A broker counts the nesting of the whole request. This leaves 500 levels for a report. */
const REQUEST_LEVELS = 12;

/** What a handler can report. */
export type ReportKind = keyof typeof MAX_BYTES;

/** Encodes a report. It throws for one that a broker would refuse, together with the other jobs of its request. */
export function encodeReport(kind: ReportKind, value: unknown): RawJson {
  const json = stringifyJson(value, REQUEST_LEVELS);
  const bytes = Buffer.byteLength(json);
  if (bytes > MAX_BYTES[kind]) {
    const problem = `the ${kind} has ${bytes} bytes of JSON, and the limit is ${MAX_BYTES[kind]}`;
    throw new TooLargeError(`${problem}; store it elsewhere and report a reference`);
  }
  return new RawJson(json);
}

/** Reports whether a result is so large that it needs a request of its own. */
export function isLarge(json: RawJson | undefined): boolean {
  return json !== undefined && Buffer.byteLength(json.text) > LARGE_VALUE_BYTES;
}

/** Logs once for each kind that a group's reports are dropped. */
export class DropLog {
  readonly #logger: Logger;
  readonly #unlogged = new Set<ReportKind>(["result", "progress"]);

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Looks for a broker's warning in the headers of a response. */
  inspect(headers: ResponseHeaders): void {
    const warning = headers.get("waggle-warning");
    for (const kind of this.#unlogged) {
      if (warning?.includes(`"${kind}"`)) {
        this.note(kind, printable(warning));
      }
    }
  }

  /** Notes that a report is dropped, and why. */
  note(kind: ReportKind, warning: string): void {
    if (this.#unlogged.delete(kind)) {
      this.#logger.warn(`a job's ${kind} is not stored`, { warning });
    }
  }
}

/** A job's result, and where to log that it was dropped. */
export interface JobResult {
  readonly json: RawJson;
  readonly dropLog: DropLog | undefined;
}

/** The results by job, for the worker's acks and those of transactions. */
export const jobResults: WeakMap<object, JobResult> = new WeakMap();
