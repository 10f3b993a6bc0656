export { Client, Failure, added } from "./client.js";
export type { Delivery, Job, Logger, Result, SendOptions } from "./client.js";
