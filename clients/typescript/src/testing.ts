/** Tests an application's tasks, producers and handlers without a broker. */
export { RecordingClient } from "./testing/recording-client.js";
export { type HandlerResult, type JobOptions, runHandler } from "./testing/run-handler.js";
export type { SentMessage } from "./testing/sent-message.js";
export { TaskTester, type TestedJob } from "./testing/task-tester.js";
