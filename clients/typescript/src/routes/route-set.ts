// Which routes a client has, and in which order a request tries them. It is part of the state machine in table.ts.

import { murmur2 } from "../murmur2.js";
import type { IpAddress, TransportRequest } from "../request.js";
import { type Endpoint, learnedEndpoint, resolvedEndpoint } from "./endpoint.js";
import type { BrokerList } from "./list.js";
import { Route } from "./route.js";

/** How many routes a client has besides its URLs. */
export const MAX_EXTRA_ROUTES = 128;

/** The groups in which a request tries the routes. */
const TIERS = { up: 0, responding: 1, silent: 2 };

/** What decides the order of a request's routes. */
export type Preference = Pick<TransportRequest, "affinity" | "preferUrl" | "onlyPreferred">;

/** The routes of one client. */
export class RouteSet {
  readonly #configuredCount: number;
  /** In the order of their places. */
  #routes: Route[];

  constructor(endpoints: readonly Endpoint[]) {
    this.#configuredCount = endpoints.length;
    this.#routes = endpoints.map((endpoint, place) => new Route(endpoint, place));
  }

  /** All routes, whatever their state. */
  get all(): readonly Route[] {
    return this.#routes;
  }

  /** Whether a request has ever had a choice between the present routes. */
  get hasSeveral(): boolean {
    return this.#configuredCount > 1 || this.#routes.some((route, i) => i > 0 && route.state !== "unproven");
  }

  /** Reports whether any route is up. */
  hasUp(now: number): boolean {
    return this.#routes.some((route) => route.isUp(now));
  }

  /** Reports whether a configured or resolved route that is up stands for a learned route's broker. */
  isCovered(route: Route): boolean {
    const covers = (other: Route): boolean =>
      !other.isLearned && other.advertised === route.advertised && other.state === "up" && !other.isRetired;
    return route.isLearned && this.#routes.some(covers);
  }

  /** Reports whether a configured name has several addresses, so that the route leads to no broker in particular. */
  isSplit(route: Route): boolean {
    return route.endpoint.kind === "configured" && this.#resolvedOf(route).length > 0;
  }

  /** Returns the routes that may get a request, best first. */
  rank(preference: Preference, now: number): Route[] {
    const { affinity, preferUrl, onlyPreferred } = preference;
    const preferred = this.#routes.find((route) => route.endpoint.url === preferUrl);
    const isPreferred = (route: Route): boolean =>
      route === preferred || (route.advertised !== undefined && route.advertised === preferred?.advertised);

    const usable = this.#routes.filter((route) => route.isTrusted(now) && (!onlyPreferred || isPreferred(route)));
    if (usable.length <= 1) {
      return usable;
    }

    const ranked = usable.map((route) => ({
      route,
      tier: this.#tierOf(route, isPreferred(route)),
      preferred: Number(isPreferred(route)),
      weight: affinity ? murmur2(`${route.advertised ?? route.endpoint.url}\0${affinity}`) : 0,
    }));
    ranked.sort((a, b) => a.tier - b.tier || b.preferred - a.preferred || b.weight - a.weight);
    return ranked.map((entry) => entry.route);
  }

  /** Gives a configured route one resolved route for each address, if it has several of the first one's family. */
  split(parent: Route, addresses: readonly IpAddress[]): void {
    const sameFamily = addresses.filter(({ family }) => family === addresses[0]?.family);
    const wanted = new Set(sameFamily.map(({ address }) => address));
    if (wanted.size === 1) {
      wanted.clear();
    }

    for (const route of this.#routes) {
      if (route.place === parent.place && route.endpoint.dial !== undefined) {
        route.isRetired = !wanted.delete(route.endpoint.dial);
      }
    }
    for (const address of wanted) {
      this.#add(new Route(resolvedEndpoint(parent.endpoint, address), parent.place));
    }

    if (this.isSplit(parent)) {
      parent.advertised = undefined;
    }
  }

  /** Takes in a list from a direct or learned route. */
  learn(source: Route, list: BrokerList, now: number): void {
    for (const route of this.#routes) {
      if (route.endpoint.kind === "configured" && list.members.has(route.endpoint.base) && !this.isSplit(route)) {
        route.advertised ??= route.endpoint.base;
      }
      if (route.advertised !== undefined && route.endpoint.scheme === source.endpoint.scheme) {
        route.noteListing(list.members.get(route.advertised), now);
      }
    }

    const known = new Set(this.#routes.map((route) => route.endpoint.url));
    for (const member of list.members.values().filter(({ url }) => !known.has(url))) {
      const route = new Route(learnedEndpoint(source.endpoint, member.url), this.#configuredCount);
      route.advertised = member.url;
      route.noteListing(member, now);
      if (!this.#add(route)) {
        return;
      }
    }
  }

  /** Retires all routes but the configured ones. */
  retireExtras(): void {
    for (const route of this.#routes) {
      route.isRetired = route.endpoint.kind !== "configured";
      route.advertised = undefined;
    }
  }

  /** Drops the routes that are of no more use, and sets aside the learned ones that another stands for. */
  tidy(now: number): void {
    this.#routes = this.#routes.filter((route) => route.watch.hasWaiters || (!route.isRetired && now < route.dropAt));
    for (const route of this.#routes.filter((other) => this.isCovered(other))) {
      route.standAside();
    }
  }

  #tierOf(route: Route, isPreferred: boolean): number {
    if (route.state !== "up" && !route.isResponding) {
      return TIERS.silent;
    }

    // A broker that spools has no database, so it is often down. No other one can take the next messages in order.
    if (isPreferred) {
      return TIERS.up;
    }

    const isReplaced = route.endpoint.kind === "configured" && this.#resolvedOf(route).some((r) => r.state === "up");
    return route.state === "up" && !isReplaced ? TIERS.up : TIERS.responding;
  }

  #resolvedOf(parent: Route): Route[] {
    return this.#routes.filter((route) => route !== parent && route.place === parent.place && !route.isRetired);
  }

  /** Returns false if there is no room, even without a broker that has gone. */
  #add(route: Route): boolean {
    if (this.#routes.length >= this.#configuredCount + MAX_EXTRA_ROUTES) {
      const isGone = (old: Route): boolean => old.isLearned && old.isUnlisted && old.state !== "up";
      const gone = this.#routes.findIndex((old) => isGone(old) && !old.watch.hasWaiters);
      if (gone < 0) {
        return false;
      }
      this.#routes = this.#routes.toSpliced(gone, 1);
    }

    this.#routes = [...this.#routes, route].sort((a, b) => a.place - b.place);
    return true;
  }
}
