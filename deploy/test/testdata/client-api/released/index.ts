export { Client, Failure } from "./client.js";
export type { Delivery, Job, Logger, Result, SendOptions } from "./client.js";
