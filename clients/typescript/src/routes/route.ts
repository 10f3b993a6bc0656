// The state of one route. It is part of the state machine in table.ts, and nothing else changes it.

import type { IpAddress } from "../request.js";
import type { Endpoint } from "./endpoint.js";
import type { Member } from "./list.js";
import { SilenceWatch } from "./silence.js";

/** A time that never comes. */
export const NEVER = Number.POSITIVE_INFINITY;
/** A time before all others. */
export const LONG_AGO = Number.NEGATIVE_INFINITY;

const FIRST_PROBE_MS = 1000;
const MAX_PROBE_MS = 5000;
/** The slowest pace of probes, for an address that is not listed or was never reached. */
const MAX_UNLIKELY_PROBE_MS = 30_000;
/** For how long a learned address is believed to stay with its broker. */
const PROOF_MS = 15_000;
const DROP_AFTER_MS = 600_000;
/** The least time between two lines that say that one route is unavailable. */
const LOG_INTERVAL_MS = 5000;

/** A line for the log. It has a reason if the route has become unavailable. */
export interface LogLine {
  readonly url: string;
  readonly reason: string | undefined;
}

/** One way to a broker. */
export class Route {
  readonly endpoint: Endpoint;
  /** The position of the configured URL that it stands for. Learned routes come after all of those. */
  readonly place: number;
  readonly watch = new SilenceWatch();

  /** The URL that its broker advertises, if the route is direct or learned. */
  advertised: string | undefined;
  /** What the host name last resolved to. */
  addresses: IpAddress[] = [];
  /** When the host name is next resolved. */
  lookUpAt = LONG_AGO;
  /** Set for a resolved route whose address the name no longer has. It stays until no request waits on it. */
  isRetired = false;
  /** Set while its last response lacked Waggle-Brokers. Such a broker may be too old to tell outcomes. */
  mayBeOld = false;

  #state: "unproven" | "up" | "down";
  #changedAt = LONG_AGO;
  #isResponding = false;
  #respondedAt = LONG_AGO;
  #reason = "";
  #isLoggedDown = false;
  #loggedDownAt = LONG_AGO;

  #probeAt = LONG_AGO;
  #probeDelayMs = FIRST_PROBE_MS;
  #probedAt = LONG_AGO;
  #runningProbes = 0;
  /** No probe brings it up before this time, because its failure was a response. */
  #restsUntil = LONG_AGO;

  #member: Member | undefined;
  #unlistedAt = NEVER;
  #brokerId: string | undefined;
  #provenUntil = LONG_AGO;

  constructor(endpoint: Endpoint, place: number) {
    this.endpoint = endpoint;
    this.place = place;
    this.#state = endpoint.kind === "configured" ? "up" : "unproven";
  }

  /** An unproven route has never been up. A down one has failed since it last was. */
  get state(): "unproven" | "up" | "down" {
    return this.#state;
  }

  /** Whether it comes from the list of brokers. */
  get isLearned(): boolean {
    return this.endpoint.kind === "learned";
  }

  /** Whether it has responded since it last failed to. */
  get isResponding(): boolean {
    return this.#isResponding;
  }

  /** When it last responded. */
  get respondedAt(): number {
    return this.#respondedAt;
  }

  /** Its broker's entry in the last list that had one. */
  get member(): Member | undefined {
    return this.#member;
  }

  /** Whether the last list has left out its broker. */
  get isUnlisted(): boolean {
    return this.#unlistedAt !== NEVER;
  }

  /** The ID of the broker that has proved a learned route. */
  get brokerId(): string | undefined {
    return this.#brokerId;
  }

  /** When it needs a probe, apart from those of a check. */
  get probeAt(): number {
    const whileUp = this.isLearned ? this.#provenUntil : NEVER;
    const dueAt = this.#state === "up" ? whileUp : this.#probeAt;

    // A serverless runtime can drop a running probe, whose end is then never reported.
    return this.#runningProbes > 0 ? Math.max(dueAt, this.#probedAt + MAX_UNLIKELY_PROBE_MS) : dueAt;
  }

  /** When a learned route is forgotten. */
  get dropAt(): number {
    return this.isLearned && this.#state !== "up" ? Math.max(this.#unlistedAt, this.#changedAt) + DROP_AFTER_MS : NEVER;
  }

  /** When `takeLine` has a line. */
  get lineAt(): number {
    if (this.#isLoggedDown) {
      return this.#state === "down" ? NEVER : LONG_AGO;
    }
    return this.#state === "down" ? this.#loggedDownAt + LOG_INTERVAL_MS : NEVER;
  }

  /** Reports whether it may get a token, if only as a last resort. */
  isTrusted(now: number): boolean {
    if (this.#state === "unproven" || this.isRetired) {
      return false;
    }
    return !this.isLearned || now < this.#provenUntil;
  }

  /** Reports whether requests may prefer it. */
  isUp(now: number): boolean {
    return this.#state === "up" && this.isTrusted(now);
  }

  /** Notes any response. */
  noteResponse(now: number): void {
    this.#isResponding = true;
    this.#respondedAt = now;
    this.watch.noteResponse(now);
  }

  /** Takes it down. The first probe comes later if it still responds, as with a server error. */
  fail(reason: string, isResponding: boolean, now: number): void {
    this.#isResponding = isResponding;
    if (!isResponding) {
      this.#provenUntil = LONG_AGO;
      this.#restsUntil = LONG_AGO;
    }
    if (this.#state !== "up") {
      return;
    }

    this.#state = "down";
    this.#changedAt = now;
    this.#reason = reason;
    this.#probeDelayMs = isResponding ? MAX_PROBE_MS : FIRST_PROBE_MS;
    this.#probeAt = now + this.#probeDelayMs;
    this.#restsUntil = isResponding ? this.#probeAt : LONG_AGO;
  }

  /** Makes a learned route start again, while another route stands for its broker. */
  standAside(): void {
    this.#state = "unproven";
    this.#probeDelayMs = FIRST_PROBE_MS;
    this.demandProof();
  }

  /** Makes the probe of a route that is not up due. */
  hurry(): void {
    this.#probeAt = LONG_AGO;
    this.#restsUntil = LONG_AGO;
  }

  /** Notes that a probe is sent. */
  beginProbe(now: number): void {
    this.#probedAt = now;
    this.#runningProbes++;
  }

  /** Notes the end of a probe, which brings the route up if it has found a ready broker. */
  endProbe(isReady: boolean, sentAt: number, now: number): void {
    this.#runningProbes--;

    // A probe from before the failure says nothing about the time after it.
    if (this.#state === "up" || sentAt < this.#changedAt || now < this.#restsUntil) {
      return;
    }
    if (isReady) {
      this.#state = "up";
      this.#changedAt = now;
      return;
    }

    const isUnlikely = this.isUnlisted || this.#respondedAt === LONG_AGO;
    this.#probeDelayMs = Math.min(2 * this.#probeDelayMs, isUnlikely ? MAX_UNLIKELY_PROBE_MS : MAX_PROBE_MS);
    this.#probeAt = now + this.#probeDelayMs;
  }

  /** Notes that a broker of the cluster has answered a learned route's challenge. */
  prove(brokerId: string, now: number): void {
    this.#brokerId = brokerId;
    this.#provenUntil = now + PROOF_MS;
  }

  /** Extends a proof that has not lapsed. */
  renewProof(now: number): void {
    if (now < this.#provenUntil) {
      this.#provenUntil = now + PROOF_MS;
    }
  }

  /** Keeps requests from a learned route until it has answered its challenge again. */
  demandProof(): void {
    this.#provenUntil = LONG_AGO;
    this.hurry();
  }

  /** Takes in its broker's entry in a list, or that there is none. The list is a hint, and a probe decides. */
  noteListing(member: Member | undefined, now: number): void {
    const wasReady = !this.isUnlisted && this.#member?.ready === true && this.#member.id === member?.id;
    this.#member = member ?? this.#member;
    this.#unlistedAt = member === undefined ? Math.min(this.#unlistedAt, now) : NEVER;

    if (member?.ready !== true) {
      if (this.#state === "up") {
        this.watch.suspect(now);
      }
      return;
    }

    if (!wasReady) {
      this.hurry();
    }
    if (member.id === this.#brokerId) {
      this.renewProof(now);
    } else if (!wasReady) {
      this.#provenUntil = LONG_AGO;
    }
  }

  /** Returns the line that is due, once. */
  takeLine(now: number): LogLine | undefined {
    if (now < this.lineAt) {
      return undefined;
    }

    this.#isLoggedDown = !this.#isLoggedDown;
    if (!this.#isLoggedDown) {
      return { url: this.endpoint.url, reason: undefined };
    }
    this.#loggedDownAt = now;
    return { url: this.endpoint.url, reason: this.#reason };
  }
}
