import type { WireStep } from "../../handle/step.js";
import type { StepRequest } from "./api.js";
import type { StartedCall } from "./unwinding.js";
import type { Interest } from "./watched.js";

/** A wait that the handler has asked for. */
export interface Wait {
  /** Returns the request that begins it or asks about it. */
  readonly request: () => StepRequest;
  /** Submits the child of a `run` under this ID. It is safe to repeat. */
  readonly submitChild?: (id: string) => Promise<unknown>;
  /** With this, the handler says itself when it leaves the wait. */
  readonly signal?: AbortSignal | undefined;
}

/** Gives an outcome its place in the order at once, and settles as the handler's call should. */
export type HandOver = (step: WireStep) => Promise<unknown>;

/** A wait whose outcome the handler has not got. */
export class PendingWait {
  readonly name: string;
  readonly kind: StepRequest["kind"];
  readonly wait: Wait;
  readonly call: StartedCall;
  readonly handOver: HandOver;
  readonly outcome: PromiseWithResolvers<unknown> = Promise.withResolvers();
  /** Undefined until it has begun. */
  stored: WireStep | undefined;
  /** Whether a broker has told this run that it still waits. */
  isChecked = false;
  /** Whether this run knows that its child, if it has one, is submitted. */
  isStarted: boolean;
  /** Set for a receive whose message is left unread, because the handler may have left it. */
  isPassedOver = false;
  /** As of the last `trace`. */
  interest: Interest = "unseen";

  constructor(wait: Wait, stored: WireStep | undefined, call: StartedCall, handOver: HandOver) {
    ({ name: this.name, kind: this.kind } = wait.request());
    this.wait = wait;
    this.stored = stored;
    this.call = call;
    this.handOver = handOver;
    this.isStarted = wait.submitChild === undefined;
  }

  /** Whether this is the pause of a step that nothing has awaited. The worker does, so that its error is not lost. */
  get holdsJob(): boolean {
    return this.kind === "retry" && !this.call.promise.isAwaited;
  }

  /** Updates `interest`. */
  async trace(): Promise<void> {
    const { signal } = this.wait;
    const interest = await this.call.promise.interest();

    if (signal?.aborted) {
      this.interest = "left";
    } else if (signal !== undefined || this.holdsJob) {
      this.interest = "awaited";
    } else {
      this.interest = interest;
    }
  }
}
