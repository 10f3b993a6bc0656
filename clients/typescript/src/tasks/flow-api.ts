// The requests about one flow.
import { randomUUID } from "node:crypto";

import { RESPONSE_MS } from "../handle/api.js";
import { stringifyJson } from "../json.js";
import type { TransportRequest } from "../request.js";
import type { Transport } from "../transport.js";
import type { AwaitedJob } from "../worker/loans.js";
import type { EncodedJob } from "./connection.js";
import { checkFlowId, type FlowOrigin } from "./flow-id.js";
import {
  type FlowState,
  type FlowStatus,
  flowStatusOf,
  outcomeOf,
  type WireFlowJob,
  type WireFlowStatus,
} from "./flow-status.js";
import { type JobOutcome, Outcomes } from "./outcomes.js";
import { callRoute, outlastOutages } from "./request.js";

const PAGE_SIZE = 1000;

/** A stage as the broker takes it. */
export interface EncodedStage {
  readonly jobs: readonly EncodedJob[];
  readonly single: boolean;
}

/** A flow as the broker takes it, without its ID. */
export interface EncodedFlow {
  readonly name: string;
  readonly onFailure: "stop" | "continue";
  readonly stages: readonly EncodedStage[];
}

/** The response to a submit. */
export interface Submitted {
  readonly id: string;
  readonly duplicate: boolean;
}

/** Where a handler's flow comes from, or that it is the child of `job.run`. */
export type SubmitQuery = FlowOrigin | { awaited: true };

interface Page {
  rows: WireFlowJob[];
  truncated: boolean;
  nextAfter?: string | number;
}

type Signal = AbortSignal | undefined;

/** Makes the requests about one flow, and checks their responses. */
export class FlowApi {
  readonly kind = "flow";
  readonly transport: Transport;
  readonly id: string;
  /** The flow's jobs, if this process has submitted it. */
  readonly awaited: readonly AwaitedJob[] | undefined;
  readonly #path: string;
  /** Tells the broker that repeated requests are one submit. */
  readonly #submit: string = randomUUID();

  constructor(transport: Transport, id: string, awaited?: readonly AwaitedJob[]) {
    this.transport = transport;
    this.awaited = awaited;
    this.id = checkFlowId(id);
    this.#path = `/api/v1/flows/${id}`;
  }

  /** Submits the flow. With an origin, the broker can respond with the ID of an earlier flow that is equal. */
  submit(flow: EncodedFlow, origin: SubmitQuery | undefined, signal: Signal): Promise<Submitted> {
    const body = stringifyJson({ id: this.id, ...flow });
    const query = { ...origin, submit: this.#submit };
    const request = { method: "POST", path: "/api/v1/flows", query, body, signal };
    const isValid = (reply: Submitted): boolean => reply.id === this.id || ("parent" in query && reply.duplicate);

    return callRoute(this.transport, request, isValid);
  }

  /** Returns the status once it is final, or after `waitMs`, which may be 0. */
  async status(waitMs: number, signal: Signal): Promise<FlowStatus> {
    const query = waitMs > 0 ? { wait: true, timeout: waitMs } : undefined;
    const request = { method: "GET", path: this.#path, query, timeoutMs: query && waitMs + RESPONSE_MS, signal };

    const status = await callRoute<WireFlowStatus>(this.transport, request, (reply) => Array.isArray(reply.stages));
    return flowStatusOf(status);
  }

  /** Reports whether the status ends a wait. */
  isFinal(status: FlowStatus): boolean {
    return status.state !== "running";
  }

  /** Cancels the flow. */
  async cancel(signal: Signal): Promise<FlowState> {
    const request = { method: "POST", path: `${this.#path}/cancel`, signal };
    const isValid = (reply: { state: FlowState }): boolean => typeof reply.state === "string";

    const { state } = await callRoute(this.transport, request, isValid);
    return state;
  }

  /** Lists the jobs of a stage. */
  jobs<Result>(stage: number, signal: Signal): Promise<Outcomes<Result>> {
    return this.#list("jobs", { stage }, signal);
  }

  /** Lists the stage before that of a leased job. It outlasts outages, so that they cost the job no attempt. */
  inputs(position: number, leaseId: string, signal: AbortSignal): Promise<Outcomes> {
    return outlastOutages(() => this.#list("inputs", { position, leaseId }, signal), signal);
  }

  async #list<Result>(route: string, selector: TransportRequest["query"], signal: Signal): Promise<Outcomes<Result>> {
    const jobs: JobOutcome<Result>[] = [];
    let after: Page["nextAfter"];
    const advances = (page: Page): boolean => (page.nextAfter ?? after) !== after;
    const isValid = (page: Page): boolean => Array.isArray(page.rows) && (!page.truncated || advances(page));

    for (;;) {
      const query = { ...selector, limit: PAGE_SIZE, after };
      const request = { method: "GET", path: `${this.#path}/${route}`, query, signal };
      const page = await callRoute(this.transport, request, isValid);

      jobs.push(...page.rows.map(outcomeOf<Result>));
      if (!page.truncated) {
        return new Outcomes(jobs);
      }
      after = page.nextAfter;
    }
  }
}
