// Notices within ten seconds that long polls wait at a frozen broker.
//
// All polls of a process that wait at one URL share one probe every five seconds. Behind a load balancer, the probe may
// reach another broker. That one misses its frozen peer too, and stops allowing long polls. A proxy
// looks the same, so in doubt, a poll is asked to end, and is given up only if it stays silent.
import { ResponseTimeout } from "./timeout.js";

const INTERVAL_MS = 5000;
const PROBE_TIMEOUT_MS = 3000;
/** Spares the probe while polls return often. */
const MIN_AGE_MS = 1000;
/** How long a healthy broker has to end its long polls after a doubtful probe. */
const DOUBT_DELAY_MS = 1500;
/** Doubt spares younger polls, which may be short ones with a slow database. */
const DOUBT_AGE_MS = 3500;

/** A poll that waits for its response. */
export interface WaitingPoll {
  /** A time of the monotonic clock. */
  readonly sentAt: number;
  /** Resolves to whether the broker says that it allows long polls. It never rejects. */
  probe(signal: AbortSignal): Promise<boolean>;
  /** Asks for the poll's end until it returns. It never rejects. */
  end(): Promise<void>;
  /** Cancels the poll. `isSilent` says that the probe got no response either. */
  giveUp(isSilent: boolean): void;
}

/** The monitors by fetch function, which may send a URL's requests anywhere, and by URL. */
const monitors = new WeakMap<typeof fetch, Map<string, Monitor>>();

/** Gives the poll up if its broker freezes before the returned function is called. */
export function watchLiveness(fetcher: typeof fetch, url: string, poll: WaitingPoll): () => void {
  const byUrl = monitors.getOrInsertComputed(fetcher, () => new Map());
  const monitor = byUrl.getOrInsertComputed(url, () => new Monitor(() => byUrl.delete(url)));

  monitor.add(poll);
  return () => monitor.remove(poll);
}

/** Watches the polls at one URL. Without polls, it does not keep the process alive, and ends at its next check. */
class Monitor {
  readonly #polls = new Set<WaitingPoll>();
  readonly #ticker = setInterval(() => this.#check(), INTERVAL_MS);
  readonly #onEnd: () => void;
  /** Set from the start of a probe until its verdict. */
  #probing: AbortController | undefined;
  #verdict: ResponseTimeout | undefined;

  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
    this.#ticker.unref();
  }

  add(poll: WaitingPoll): void {
    this.#polls.add(poll);
  }

  remove(poll: WaitingPoll): void {
    this.#polls.delete(poll);
    if (this.#polls.size === 0) {
      this.#endProbe();
    }
  }

  #check(): void {
    const [oldest] = this.#polls;
    if (oldest === undefined) {
      clearInterval(this.#ticker);
      this.#onEnd();
    } else if (this.#probing === undefined && performance.now() - oldest.sentAt >= MIN_AGE_MS) {
      void this.#probe(oldest);
    }
  }

  async #probe(poll: WaitingPoll): Promise<void> {
    const startedAt = performance.now();
    const probing = new AbortController();
    this.#probing = probing;
    this.#verdict = new ResponseTimeout(() => this.#giveUp(startedAt, true), PROBE_TIMEOUT_MS);

    const isHealthy = await poll.probe(probing.signal);
    if (probing.signal.aborted) {
      return;
    }
    if (isHealthy) {
      this.#endProbe();
      return;
    }

    const sentBy = performance.now() - DOUBT_AGE_MS;
    for (const doubted of this.#pollsSentBy(sentBy)) {
      void doubted.end();
    }

    this.#verdict.clear();
    this.#verdict = new ResponseTimeout(() => this.#giveUp(sentBy, false), DOUBT_DELAY_MS);
  }

  #giveUp(sentBy: number, isSilent: boolean): void {
    this.#endProbe();
    for (const poll of this.#pollsSentBy(sentBy)) {
      poll.giveUp(isSilent);
    }
  }

  #pollsSentBy(time: number): WaitingPoll[] {
    return [...this.#polls].filter((poll) => poll.sentAt <= time);
  }

  #endProbe(): void {
    this.#verdict?.clear();
    this.#probing?.abort();
    this.#probing = undefined;
  }
}
