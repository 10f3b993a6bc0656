import { setImmediate } from "node:timers/promises";
import type { WireStep } from "../../handle/step.js";
import { onAbort } from "../../wait.js";
import { DeadLetter, Snooze } from "../../worker/outcomes.js";
import { needsWorkflows } from "./api.js";
import type { Run } from "./context.js";
import type { History } from "./history.js";
import { quote } from "./names.js";
import { type HandOver, PendingWait, type Wait } from "./pending.js";
import type { StartedCall } from "./unwinding.js";
import { LONG_POLL_MS, WaitPoll } from "./wait-poll.js";

// A run lingers for a message for a multiple of the time that another replay would take, within these bounds.
const LINGER_FACTOR = 20;
const MIN_LINGER_MS = 50;
const MAX_LINGER_MS = 1000;

/** A TaskTester takes a handler for idle after this time without a sign of activity. */
const TESTER_QUIET_MS = 1000;

const REMEDY = "await it directly or through async functions, or give it a signal that you abort when you leave it";

/**
 * Drives the pending waits of one run. It takes one outcome at a time, lets the handler react, and suspends the job
 * when nothing else can go on.
 *
 * Asking about a receive takes its message, so that happens only while the handler is known to await it; see Interest.
 * A receive of which that cannot be told is *doubtful*. Its message stays unread, with a warning if the handler awaits
 * another wait, and with a dead letter if it would be stuck.
 *
 * If no wait is known to be awaited and one may have lost a race, the handler may be busy outside its steps, for any
 * length of time. The run then stays, and polls the other waits, until the handler goes on or its time is nearly up.
 */
export class Waits {
  readonly #run: Run;
  readonly #history: History;
  readonly #poll: WaitPoll;
  readonly #pending = new Map<string, PendingWait>();
  /** Those with a listener that has not been traced to the handler. */
  readonly #unseen = new Set<PendingWait>();
  /** The names that a broker has reported as able to end, oldest first. */
  #over: string[] = [];
  /** Since when nothing but waits has been in progress, by the monotonic clock. */
  #idleSince: number | undefined;
  /** When a TaskTester has last seen the handler busy outside its steps. */
  #busyAt = 0;
  #changed = Promise.withResolvers<string[]>();
  #isDriving = false;

  constructor(run: Run, history: History) {
    this.#run = run;
    this.#history = history;
    this.#poll = new WaitPoll(run.store);

    // Only a wait that was seen to be awaited before an outcome can be seen to be left after it.
    history.order.beforeTurn = () => this.#traceUnseen();
    run.unwinding.whenChanged(() => this.#notify());
  }

  /** Settles as `handOver` does for the wait's outcome, or rejects when the run ends. It never settles if it is left. */
  add(wait: Wait, stored: WireStep | undefined, call: StartedCall, handOver: HandOver): Promise<unknown> {
    const pending = new PendingWait(wait, stored, call, handOver);
    const [other] = this.#pending.keys();
    if (other !== undefined && !this.#history.hasWorkflows) {
      throw this.#run.unwinding.decide(needsWorkflows(`the overlap of ${quote(other)} and ${quote(pending.name)}`));
    }

    this.#pending.set(pending.name, pending);
    call.promise.onListener = () => {
      this.#unseen.add(pending);
      this.#notify();
    };
    call.promise.onListener();

    const stopListening = onAbort(wait.signal, () => this.#notify());
    if (!this.#isDriving) {
      void this.#drive();
    }
    return pending.outcome.promise.finally(stopListening);
  }

  #notify(): void {
    this.#changed.resolve([]);
  }

  async #traceUnseen(): Promise<void> {
    for (const wait of this.#unseen) {
      await wait.trace();
      if (wait.interest !== "unseen") {
        this.#unseen.delete(wait);
      }
    }
  }

  async #drive(): Promise<void> {
    const stopListening = onAbort(this.#run.stopping, () => this.#notify());
    this.#isDriving = true;
    try {
      while (this.#pending.size > 0) {
        await this.#history.order.catchUp();
        this.#changed = Promise.withResolvers();
        this.#run.unwinding.throwIfInterrupted();
        await this.#advance();
      }
    } catch (error) {
      for (const wait of this.#pending.values()) {
        this.#remove(wait).reject(error);
      }
    }

    this.#isDriving = false;
    this.#idleSince = undefined;
    this.#poll.stop();
    stopListening();
  }

  /** Takes one action. After any that takes time, the handler may have changed its mind. */
  async #advance(): Promise<void> {
    const next = await this.#nextToAsk();
    if (next !== undefined) {
      return this.#ask(next);
    }

    const waits = [...this.#pending.values()];
    for (const wait of waits) {
      await wait.trace();
    }
    this.#abort(waits.filter(({ wait }) => wait.signal?.aborted));
    if (this.#pending.size < waits.length) {
      return;
    }

    const wanted = waits.filter((wait) => this.#isWanted(wait));
    const unchecked = waits.filter((wait) => !wait.isStarted || (!wait.isChecked && this.#isWanted(wait)));
    if (unchecked.length > 0) {
      return this.#check(unchecked);
    }

    if (this.#run.unwinding.inProgress > waits.length) {
      this.#idleSince = undefined;
      return this.#watch(wanted);
    }
    if (this.#run.unwinding.hasReturned && wanted.length === 0) {
      return this.#release(waits);
    }
    return this.#idle(
      wanted,
      waits.filter((wait) => this.#isDoubtful(wait)),
    );
  }

  /** Reports whether a wait's outcome may be fetched, as of its last trace. */
  #isWanted(wait: PendingWait): boolean {
    if (this.#run.unwinding.hasReturned) {
      return wait.holdsJob;
    }
    return wait.kind === "receive" ? this.#isAwaited(wait) : wait.interest !== "left";
  }

  /** A hidden listener may belong to the loser of a race, unless the run has had no race. */
  #isAwaited({ interest }: PendingWait): boolean {
    return interest === "awaited" || (interest === "unseen" && !this.#run.unwinding.hasOverlapped);
  }

  #isDoubtful(wait: PendingWait): boolean {
    const mayBeAwaited = wait.interest !== "left" && !this.#run.unwinding.hasReturned;
    return wait.kind === "receive" && mayBeAwaited && !this.#isWanted(wait);
  }

  /** Returns a wait that can end, or else one that has not begun. Only a receive must be wanted for that. */
  async #nextToAsk(): Promise<PendingWait | undefined> {
    for (let name = this.#over.shift(); name !== undefined; name = this.#over.shift()) {
      const wait = this.#pending.get(name);
      if (wait !== undefined && (await this.#isWantedNow(wait))) {
        return wait;
      }
      if (wait !== undefined) {
        wait.isChecked = false;
      }
    }

    for (const wait of this.#pending.values()) {
      if (wait.stored === undefined && (wait.kind !== "receive" || (await this.#isWantedNow(wait)))) {
        return wait;
      }
    }
    return undefined;
  }

  async #isWantedNow(wait: PendingWait): Promise<boolean> {
    await wait.trace();
    return this.#isWanted(wait);
  }

  /** Begins a wait or asks about it. No other outcome is stored or handed over meanwhile. */
  async #ask(wait: PendingWait): Promise<void> {
    const { store, unwinding } = this.#run;
    const { order, hasWorkflows } = this.#history;

    const step = await store.exclusively(async (record) => {
      if (wait.kind === "receive" && !(await this.#mayTakeMessage(wait))) {
        wait.isChecked = false;
        return undefined;
      }

      const step = await record(wait.wait.request());
      if (step.state !== "waiting") {
        await this.#end(wait, step);
      }
      return step;
    });
    if (step?.state !== "waiting") {
      return;
    }

    wait.stored = step;
    wait.isChecked = true;
    if (hasWorkflows) {
      return this.#start(wait, step);
    }

    // Older brokers list a wait when it ends, so no later outcome may reach the handler before the suspension.
    await order.take(wait.name, this.#start(wait, step));
    throw unwinding.suspend([wait.name]);
  }

  /** A step that was stored just before may be about to win the receive's race. */
  async #mayTakeMessage(wait: PendingWait): Promise<boolean> {
    await setImmediate();
    return this.#history.order.isIdle && (await this.#isWantedNow(wait));
  }

  async #end(wait: PendingWait, step: WireStep): Promise<void> {
    // Something that is no outcome, such as a timer, has won during the request. The next run gets the message first.
    if (step.kind === "receive" && step.state === "completed" && !(await this.#isWantedNow(wait))) {
      throw this.#run.unwinding.decide(new Snooze(0));
    }

    this.#idleSince = undefined;
    this.#remove(wait).resolve(wait.handOver(step));
  }

  async #start(wait: PendingWait, { flow = "" }: WireStep): Promise<void> {
    const { submitChild } = wait.wait;
    if (submitChild !== undefined && !wait.isStarted) {
      await this.#run.store.request(() => submitChild(flow));
    }
    wait.isStarted = true;
  }

  /** Learns which of the waits of an earlier run can end, and submits the children that it has not. */
  async #check(waits: PendingWait[]): Promise<void> {
    if (this.#pending.size === 1) {
      return this.#ask(waits[0] as PendingWait);
    }

    const { over, started } = await this.#run.store.watch(namesOf(waits), 0);
    const submitted = new Set(started);
    this.#over = over;
    for (const wait of waits) {
      wait.isChecked = true;
      wait.isStarted ||= submitted.has(wait.name);
      await this.#start(wait, wait.stored as WireStep);
    }
  }

  /** Returns when one of the waits can end, the handler has done something, or the time has passed. */
  async #watch(waits: PendingWait[], ms?: number): Promise<void> {
    if (waits.length === 0 && ms === undefined) {
      this.#poll.stop();
      await this.#changed.promise;
      return;
    }
    this.#over = await Promise.race([this.#poll.watch(namesOf(waits), ms), this.#changed.promise]);
  }

  /** Suspends the job, unless the handler may be busy outside its steps, or a message is worth lingering for. */
  async #idle(wanted: PendingWait[], doubtful: PendingWait[]): Promise<void> {
    if (wanted.length === 0 && doubtful.length === 0) {
      return this.#watch([]);
    }

    const isBlocked = wanted.some((wait) => this.#isAwaited(wait));
    this.#idleSince ??= performance.now();
    const remainingMs = this.#idleSince + this.#patienceMs(wanted, isBlocked) - performance.now();
    if (remainingMs > 0) {
      return this.#watch(wanted, remainingMs);
    }

    const lost = [...wanted, ...doubtful].filter(({ interest }) => interest === "lost");
    for (const wait of lost) {
      wait.call.promise.checkRaces();
    }
    if (lost.length > 0) {
      return;
    }

    const mayBeBusy = !isBlocked && [...wanted, ...doubtful].some((wait) => this.#mayHaveLost(wait));
    if (mayBeBusy && this.#run.stopping?.aborted) {
      throw this.#run.unwinding.decide(new Snooze(0)); // a suspension might never end
    }
    const stayMs = mayBeBusy ? this.#stayMs() : 0;
    if (stayMs > 0) {
      return this.#watch(wanted, stayMs);
    }

    // A lone call is the handler's own, since no other branch has shown itself for so long.
    if (doubtful.length > 0 && this.#run.unwinding.forgetOverlap()) {
      return;
    }

    const unsettled = doubtful.filter((wait) => !(isBlocked && wait.isPassedOver));
    if (unsettled.some((wait) => !wait.isChecked || wait.isPassedOver)) {
      return this.#passOver(unsettled, isBlocked);
    }
    throw this.#run.unwinding.suspend(namesOf([...wanted, ...unsettled]));
  }

  #mayHaveLost({ interest, call }: PendingWait): boolean {
    return interest !== "unseen" || this.#run.unwinding.losers.mayInclude(call.promise);
  }

  /** Returns the time until the next check of a handler that may be busy, or at most 0 if there is none. */
  #stayMs(): number {
    const { activity } = this.#run;
    if (activity === undefined) {
      return Math.min(this.#run.remainingMs(), LONG_POLL_MS);
    }

    if (activity.isBusy) {
      this.#busyAt = performance.now();
    }
    const quietMs = performance.now() - Math.max(this.#busyAt, this.#idleSince ?? 0);
    return Math.min(this.#run.remainingMs(), TESTER_QUIET_MS - quietMs, this.#history.graceMs);
  }

  #patienceMs(wanted: PendingWait[], isBlocked: boolean): number {
    if (!isBlocked) {
      return this.#history.graceMs;
    }

    const lingerMs = Math.min(LINGER_FACTOR * this.#history.replayMs, MAX_LINGER_MS, this.#run.spareMs());
    const mayLinger = !this.#run.isSimulated && wanted.some(({ kind }) => kind === "receive");
    return mayLinger && lingerMs >= MIN_LINGER_MS ? lingerMs : 0;
  }

  /** Reports the doubtful receives that cannot begin, or that could end. */
  async #passOver(doubtful: PendingWait[], awaitsOther: boolean): Promise<void> {
    const begun = doubtful.filter(({ stored }) => stored !== undefined);
    const { over } = begun.length === 0 ? { over: [] as string[] } : await this.#run.store.watch(namesOf(begun), 0);

    for (const wait of doubtful) {
      wait.isChecked = true;
      wait.isPassedOver = wait.stored === undefined || over.includes(wait.name);
      if (!wait.isPassedOver) {
        continue;
      }

      const problem = `the receive ${quote(wait.name)} takes no message, because the handler may have left it`;
      if (!awaitsOther) {
        throw this.#run.unwinding.decide(new DeadLetter(`${problem}; ${REMEDY}`));
      }
      this.#run.task.rules.logger.warn(`${problem}; ${REMEDY}`, {});
    }
  }

  #abort(waits: PendingWait[]): void {
    for (const wait of waits) {
      this.#remove(wait).reject(wait.wait.signal?.reason);
    }
  }

  /** Lets the run end without the waits that its handler has left behind. */
  #release(waits: PendingWait[]): void {
    for (const wait of waits) {
      this.#remove(wait);
      wait.call.release();
    }
  }

  #remove(wait: PendingWait): PromiseWithResolvers<unknown> {
    this.#pending.delete(wait.name);
    this.#unseen.delete(wait);
    wait.call.promise.onListener = () => {};
    return wait.outcome;
  }
}

function namesOf(waits: readonly PendingWait[]): string[] {
  return waits.map(({ name }) => name);
}
