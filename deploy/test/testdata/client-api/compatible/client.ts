interface BaseOptions {
  timeoutMs?: number;
}
export interface SendOptions extends BaseOptions {
  key?: string;
  added?: string;
  delayMs?: number;
}
export type Delivery = "key" | "message" | "partition";
export const added = 1;
export interface Job {
  id: string;
  attempt: number;
  added: string;
}
export interface Logger {
  warn(text: string, fields: object): void;
  debug?(text: string): void;
}
export interface Result {
  offset: number;
}
export class Failure extends Error {}
export class Client {
  static connect(): void {}
  constructor(url?: string, logger?: Logger) {}
  send(data: unknown, options?: SendOptions): Promise<{ ids: string[] }[]> {
    throw new Failure();
  }
  work(handler: (job: Job, added: number) => void, delivery?: Delivery): void {}
  share(other: Client): this {
    return this;
  }
  seek(to: string | { offset: number }): void {}
  close(force = false, ...reasons: string[]): void {}
  added(name: string): void {}
}
