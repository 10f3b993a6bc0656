// The rules of discovery and failover, which docs/reference/failover.md describes.
//
// This is a state machine without IO, a clock or an HTTP library. Its driver reports what has happened, with the time,
// and calls `poll` at `wakeAt` to learn what is due. Its parts are:
//
//   route.ts          one route: unproven until a probe succeeds, then up, and down from a failure to the next success
//   route-set.ts      which routes there are, and their order for a request
//   silence.ts        the check that tells a frozen broker from a slow one
//   list-schedule.ts  when to ask for the list of brokers
import type { IpAddress } from "../request.js";
import { type Endpoint, isName } from "./endpoint.js";
import type { BrokerList, Member } from "./list.js";
import { ListSchedule } from "./list-schedule.js";
import { LONG_AGO, type LogLine, NEVER, type Route } from "./route.js";
import { type Preference, RouteSet } from "./route-set.js";
import { QUIET_MS, type Waiter } from "./silence.js";

/** How long a request that is not safe to repeat waits at least, and how recent a response it needs beforehand. */
export const PATIENCE_MS = 5000;

const LOOKUP_INTERVAL_MS = 30_000;
const HURRY_INTERVAL_MS = 200;
/** How many other routes a check probes. */
const COMPARED_ROUTES = 3;
/** The interval of polls during a check. The driver can tell that the event loop was held only by a late poll. */
const CHECK_POLL_MS = 100;

/** The headers of a response that the rules use. */
export interface Signals {
  /** Waggle-Brokers. */
  readonly version?: string | undefined;
  /** Waggle-Peer-Receiver. */
  readonly receiver?: string | undefined;
}

/** A probe's response with a status below 500. */
export interface Answer extends Signals {
  /** Waggle-Unready. */
  readonly isUnready?: boolean;
  /** Waggle-Proof. */
  readonly proof?: string | undefined;
  /** Waggle-Broker. */
  readonly brokerId?: string | undefined;
}

/** A probe that has been sent. */
export interface Probe {
  readonly route: Route;
  readonly sentAt: number;
  /** Has the challenge, on a learned route. */
  readonly member: Member | undefined;
}

/** How a request for the list has ended. The list is undefined if it is empty or invalid. */
export type ListReply =
  | { kind: "list"; list: BrokerList | undefined; isDirect: boolean; version: string | undefined }
  | { kind: "refused" | "unreachable" | "lost" };

/** What the driver has to do. It reports the end of each probe, request for the list and lookup. */
export interface Due {
  readonly probes: Probe[];
  /** The route to ask for the list. */
  readonly list: Route | undefined;
  /** The routes whose host names to resolve. */
  readonly lookups: Route[];
  /** The requests that leave a silent route. */
  readonly abandoned: Waiter[];
  readonly lines: LogLine[];
}

/** What one client knows about its routes. */
export class RouteTable {
  readonly #routes: RouteSet;
  readonly #lists = new ListSchedule();
  #discovers: boolean;
  #hasSeenVersion = false;
  #keepsAddresses = false;
  #hurriedAt = LONG_AGO;
  #wakeAt = LONG_AGO;

  constructor(endpoints: readonly Endpoint[], discovers: boolean) {
    this.#routes = new RouteSet(endpoints);
    this.#discovers = discovers;
  }

  /** When `poll` is due. Any other call may bring it forward. */
  get wakeAt(): number {
    return this.#wakeAt;
  }

  /** Whether it looks for other routes than the configured ones. */
  get discovers(): boolean {
    return this.#discovers;
  }

  /** Whether there is a route to move to. Otherwise nothing is checked for silence or logged. */
  get hasSeveral(): boolean {
    return this.#routes.hasSeveral;
  }

  /** All routes, whatever their state. */
  get routes(): readonly Route[] {
    return this.#routes.all;
  }

  /** Keeps to the configured routes from now on. */
  stopDiscovery(): void {
    this.#discovers = false;
    this.#routes.retireExtras();
  }

  /** Keeps the addresses of all host names, also without discovery. */
  keepAddresses(): void {
    if (!this.#keepsAddresses) {
      this.#keepsAddresses = true;
      this.#wakeAt = LONG_AGO;
    }
  }

  /** Returns the routes that may get a request, best first. If none is up, those that do not respond are probed. */
  rank(preference: Preference, now: number): Route[] {
    if (this.#probes && !this.#routes.hasUp(now) && now >= this.#hurriedAt + HURRY_INTERVAL_MS) {
      this.#hurriedAt = now;
      this.#wakeAt = LONG_AGO;
      for (const route of this.routes.filter((other) => !other.isResponding || !other.isTrusted(now))) {
        route.hurry();
      }
    }
    return this.#routes.rank(preference, now);
  }

  /** Reports whether a request that is not safe to repeat must probe the route first. */
  needsProbeFirst(route: Route, now: number): boolean {
    return this.hasSeveral && now - route.respondedAt > PATIENCE_MS;
  }

  /** Notes that a request is sent. */
  beginWait(route: Route, waiter: Waiter, now: number): void {
    route.watch.add(waiter, now);
    if (this.hasSeveral) {
      this.#wakeAt = Math.min(this.#wakeAt, now + QUIET_MS);
    }
  }

  /** Notes that a request waits no longer. */
  endWait(route: Route, waiter: Waiter): void {
    route.watch.delete(waiter);
  }

  /** Notes a response of any status to anything but a probe. */
  noteResponse(route: Route, signals: Signals, now: number): void {
    route.noteResponse(now);
    route.mayBeOld = signals.version === undefined;
    this.#noteVersion(route, signals.version);
    if (!route.isLearned) {
      return;
    }

    if (signals.receiver === route.brokerId) {
      route.renewProof(now);
    } else {
      route.demandProof();
      this.#wakeAt = LONG_AGO;
    }
  }

  /** Takes a route down. `isResponding` says that the failure was a response. */
  noteFailure(route: Route, reason: string, isResponding: boolean, now: number): void {
    route.fail(reason, isResponding, now);
    this.#wakeAt = LONG_AGO;
  }

  /** Checks a route for silence, although no request may wait on it. */
  suspect(route: Route, now: number): void {
    if (this.hasSeveral) {
      route.watch.suspect(now);
      this.#wakeAt = LONG_AGO;
    }
  }

  /** Notes that this process could not read responses for a time. */
  noteHeld(heldMs: number, now: number): void {
    for (const route of this.routes) {
      route.watch.postpone(heldMs, now);
    }
  }

  /** Notes that a probe is sent. */
  beginProbe(route: Route, now: number): Probe {
    route.beginProbe(now);
    return { route, sentAt: now, member: route.isLearned ? route.member : undefined };
  }

  /** Takes in the end of a probe, and reports whether the right broker has answered. */
  endProbe(probe: Probe, answer: Answer | undefined, now: number): boolean {
    const { route, sentAt } = probe;
    this.#wakeAt = LONG_AGO;

    if (answer === undefined || !this.#acceptProof(probe, answer, now)) {
      // A route that is up and trusted has the benefit of a check.
      if (answer !== undefined || !route.isUp(now)) {
        route.fail(answer ? "another process has its address" : "it does not answer probes", false, now);
      }
      route.endProbe(false, sentAt, now);
      return false;
    }

    route.noteResponse(now);
    this.#noteVersion(route, answer.version);
    for (const other of this.routes) {
      other.watch.noteOtherAnswer(sentAt, now);
    }

    // Behind a load balancer, the next request may reach a broker that is ready.
    if (answer.isUnready && route.advertised !== undefined) {
      route.fail("it is not ready", true, now);
    }
    route.endProbe(!answer.isUnready, sentAt, now);
    return true;
  }

  /** Takes in the end of a request for the list. */
  endList(route: Route, reply: ListReply, now: number): void {
    this.#wakeAt = LONG_AGO;
    if (reply.kind !== "list") {
      this.#lists.finish(route, "failed", undefined, now);
      if (reply.kind === "unreachable") {
        route.fail("it cannot be reached", false, now);
      } else if (reply.kind === "lost") {
        this.suspect(route, now);
      }
      return;
    }

    const { list, version } = reply;
    if (list === undefined || !this.#discovers || (route.isLearned && !this.#isOwnList(route, list, now))) {
      this.#lists.finish(route, "unusable", version, now);
    } else if (route.isLearned || reply.isDirect) {
      this.#lists.finish(route, "taken", version, now);
      this.#takeList(route, list, now);
    } else {
      this.#lists.finish(route, "indirect", version, now);
      route.advertised = undefined;
    }
  }

  /** Takes in the end of a lookup. After a failure, there are no addresses, and the old ones remain. */
  endLookup(route: Route, addresses: IpAddress[], now: number): void {
    this.#wakeAt = LONG_AGO;
    route.lookUpAt = now + LOOKUP_INTERVAL_MS;
    if (addresses.length === 0) {
      return;
    }

    route.addresses = addresses;
    if (this.#maySplit(route)) {
      this.#routes.split(route, addresses);
    }
  }

  /** Returns what is due, and counts it as begun. */
  poll(now: number): Due {
    this.#routes.tidy(now);
    const probed = this.hasSeveral ? this.#stepChecks(now) : new Set<Route>();
    for (const route of this.routes.filter((other) => now >= this.#probeAtOf(other))) {
      probed.add(route);
    }

    const lookups = this.routes.filter((route) => now >= this.#lookUpAtOf(route));
    for (const route of lookups) {
      route.lookUpAt = NEVER;
    }

    const due: Due = {
      probes: [...probed].map((route) => this.beginProbe(route, now)),
      list: this.#lists.take(this.#listSources(now), now),
      lookups,
      abandoned: this.routes.flatMap((route) => route.watch.takeAbandoned(now)),
      lines: this.hasSeveral ? this.routes.flatMap((route) => route.takeLine(now) ?? []) : [],
    };
    this.#wakeAt = this.#nextPollAt(now);
    return due;
  }

  /** A client with one route sends nothing of its own to a server that knows no discovery. */
  get #probes(): boolean {
    return this.routes.length > 1 || this.#hasSeenVersion;
  }

  #noteVersion(route: Route, version: string | undefined): void {
    if (this.#discovers && this.#lists.noteVersion(route, version)) {
      this.#hasSeenVersion = true;
      this.#wakeAt = LONG_AGO;
    }
  }

  /** A physical copy of the database has the cluster's keys, so the ID must fit too while there is a choice. */
  #acceptProof({ route, member }: Probe, { proof, brokerId }: Answer, now: number): boolean {
    if (member === undefined) {
      return true;
    }
    if (proof !== member.proof || brokerId === undefined) {
      return false;
    }

    const isKnown = brokerId === route.member?.id || brokerId === route.brokerId;
    if (!isKnown && this.routes.some((other) => other !== route && other.isUp(now))) {
      return false;
    }

    route.prove(brokerId, now);
    return true;
  }

  #isOwnList(route: Route, list: BrokerList, now: number): boolean {
    return route.isTrusted(now) && list.self.id === route.brokerId;
  }

  #takeList(source: Route, list: BrokerList, now: number): void {
    if (!source.isLearned && !this.#routes.isSplit(source)) {
      source.advertised = list.self.url;
    }
    this.#routes.learn(source, list, now);

    // Each configured route has to say which broker it leads to, or one frozen broker could cost two pauses.
    for (const route of this.routes) {
      if (route.state === "up" && route.respondedAt === LONG_AGO) {
        route.watch.suspect(now);
      }
    }
  }

  /** Advances the checks for silence, and returns the routes that they probe. */
  #stepChecks(now: number): Set<Route> {
    const probed = new Set<Route>();
    for (const route of this.routes) {
      const step = route.watch.step(now);
      if (step === "silent") {
        this.#condemn(route, now);
      } else if (step !== undefined) {
        probed.add(route);
      }

      for (const other of step === "compare" ? this.#othersToCompare(route, now) : []) {
        probed.add(other);
      }
    }
    return probed;
  }

  /** Returns the routes to other brokers that are most likely to answer. */
  #othersToCompare(route: Route, now: number): Route[] {
    const isEligible = (other: Route): boolean => !other.isRetired && !this.#routes.isCovered(other);
    const others = this.routes.filter((other) => !isSameBroker(route, other) && isEligible(other));

    const doubt = (other: Route): number => 2 * Number(!other.isUp(now)) + Number(other.watch.isChecking);
    others.sort((a, b) => doubt(a) - doubt(b) || b.respondedAt - a.respondedAt || 0);
    return others.slice(0, COMPARED_ROUTES);
  }

  #condemn(silent: Route, now: number): void {
    for (const route of this.routes.filter((other) => isSameBroker(silent, other))) {
      route.fail("it does not respond", false, now);
      route.watch.condemn(now);
    }
  }

  #probeAtOf(route: Route): number {
    return this.#probes && !route.isRetired && !this.#routes.isCovered(route) ? route.probeAt : NEVER;
  }

  #maySplit({ endpoint }: Route): boolean {
    return this.#discovers && endpoint.kind === "configured" && !endpoint.isSecret;
  }

  #lookUpAtOf(route: Route): number {
    const { dial, server } = route.endpoint;
    const isWanted = this.#keepsAddresses || this.#maySplit(route);
    return isWanted && dial === undefined && isName(server.host) ? route.lookUpAt : NEVER;
  }

  /** Returns the routes that may be asked for the list. A broker that is down may still know the others. */
  #listSources(now: number): Route[] {
    const mayBeDirect = ({ endpoint }: Route): boolean => this.#discovers && !endpoint.path && !endpoint.isSecret;
    const sources = this.routes.filter((route) => mayBeDirect(route) && route.isTrusted(now) && route.isResponding);

    const isBest = (route: Route): boolean => route.isUp(now) && route.advertised !== undefined;
    return sources.some(isBest) ? sources.filter((route) => route.isUp(now) && !this.#routes.isSplit(route)) : sources;
  }

  #nextPollAt(now: number): number {
    const { hasSeveral } = this;
    let nextAt = this.#lists.dueAt(this.#listSources(now));

    for (const route of this.routes) {
      const dropAt = route.watch.hasWaiters ? NEVER : route.dropAt;
      nextAt = Math.min(nextAt, this.#probeAtOf(route), this.#lookUpAtOf(route), dropAt);
      if (hasSeveral) {
        nextAt = Math.min(
          nextAt,
          route.lineAt,
          route.watch.dueAt,
          route.watch.isChecking ? now + CHECK_POLL_MS : NEVER,
        );
      }
    }
    return nextAt;
  }
}

function isSameBroker(a: Route, b: Route): boolean {
  return a === b || (a.advertised !== undefined && a.advertised === b.advertised);
}
