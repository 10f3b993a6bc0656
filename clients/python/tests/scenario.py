"""The Python subjects of the scenarios: scenario.py asyncio|blocking OPTIONS.

test/clienttest describes the protocol.
"""

import asyncio
import base64
import collections
import itertools
import json
import sys
import threading
import time
import traceback
from functools import partial
from pathlib import Path

from waggle import (
    AsyncClient,
    AsyncWorker,
    AsyncWorkerPool,
    Client,
    DeadLetter,
    JobCancelledError,
    LeaseLostError,
    RetryAfter,
    Snooze,
    WaggleError,
    Worker,
    WorkerPool,
)
from waggle.outbox import AsyncOutbox, Outbox
from waggle.testing import AsyncRecordingClient, RecordingClient, run_async_handler, run_handler

REASON = "planned failure"
GROUP = "workers"
OPTIONS = json.loads(sys.argv[-1])
QUEUE = OPTIONS["queue"]
RESULTS = ["", "fail", "retryAfter", "snooze", "deadLetter"]

output_lock = threading.Lock()
runs = collections.defaultdict(itertools.count)
started = itertools.count(1)
load_ended = threading.Event()


def report(kind, **fields):
    with output_lock:
        event = {"kind": kind, "at": time.time() * 1000, **fields}
        print(json.dumps(event), flush=True)


def report_error(kind, error, **fields):
    traceback.print_exception(error)
    report(kind, error=type(error).__name__, **fields)


def report_run(kind, job):
    report(kind, id=job.transaction_id, key=job.key, attempt=job.attempt)


def report_cancelled(job):
    is_named = isinstance(job.cancel_reason, LeaseLostError | JobCancelledError)
    report("cancelled", id=job.transaction_id, error=type(job.cancel_reason).__name__ if is_named else None)


def report_status(handle, status):
    outcomes = [attempt.outcome for attempt in status.attempts]
    report(
        "answered",
        handle=str(handle),
        state=status.state,
        result=status.result,
        progress=status.progress,
        outcomes=outcomes,
    )


def report_progress(handle, value):
    report("progressed", handle=str(handle), progress=value)


def report_received(job):
    report(
        "received",
        id=job.transaction_id,
        key=job.key,
        bytes=base64.b64encode(job.bytes).decode(),
        binary=isinstance(job.data, bytes),
        headers=dict(job.headers),
        schemaVersion=job.schema_version,
    )


def read_token():
    token = Path(OPTIONS["tokenFile"]).read_text()
    report("tokenRead")
    return token


def client_options():
    return {
        "token": read_token if "tokenFile" in OPTIONS else OPTIONS.get("token"),
        "discovery": not OPTIONS.get("noDiscovery"),
        "send_timeout": OPTIONS["sendTimeoutMs"] / 1000 if OPTIONS.get("sendTimeoutMs") else None,
    }


def worker_options(given):
    names = {"maxBytes": "max_bytes", "skipExisting": "skip_existing", "replaceFilter": "replace_filter"}
    durations = {"leaseMs": "lease", "handlerTimeoutMs": "handler_timeout", "stopTimeoutMs": "stop_timeout"}

    options = {}
    for name, value in given.items():
        if name == "backoffMs":
            options["backoff"] = lambda attempt: attempt * given["backoffMs"] / 1000
        elif name in durations:
            options[durations[name]] = value / 1000
        else:
            options[names.get(name, name)] = value
    return options


def payload_of(message):
    if "bytes" in message:
        return base64.b64decode(message["bytes"])
    if "integer" in message:
        return {"n": int(message["integer"])}
    return message["json"]


def send_options(message):
    return {
        "transaction_id": message.get("id"),
        "key": message.get("key"),
        "headers": message.get("headers"),
        "schema_version": message.get("schemaVersion"),
        "delay": message["delayMs"] / 1000 if "delayMs" in message else None,
    }


def numbers(load):
    return itertools.takewhile(lambda _: not load_ended.is_set(), range(load["from"], load["to"]))


def take_step(program, load, key, n):
    """Make the call of one step of a load. In asyncio, the result is awaited."""
    payload = {"n": n, "padding": load.get("padding", "")}
    match load.get("mode"):
        case "increment":
            return program.client.kv(QUEUE).increment(key)
        case "transaction":
            return program.client.transaction().send(QUEUE, payload, key=key).kv_increment(QUEUE, key).commit()
    return program.queue.send(payload, key=key)


def report_step(key, n, began):
    report("sent", key=key, n=n, tookMs=round((time.monotonic() - began) * 1000))


def next_run(job):
    planned = job.data.get("runs", [])
    earlier = next(runs[job.transaction_id])
    return planned[earlier] if earlier < len(planned) else {}


def set_reports(job, run):
    if "progress" in run:
        job.progress(run["progress"])
    if "setResult" in run:
        job.set_result(run["setResult"])


def raise_result(run):
    match run.get("result"):
        case "fail":
            raise RuntimeError(REASON)
        case "retryAfter":
            raise RetryAfter(run["delayMs"] / 1000) from RuntimeError(REASON)
        case "snooze":
            raise Snooze(run["delayMs"] / 1000)
        case "deadLetter":
            raise DeadLetter(REASON)


def choose_handler(program):
    if "relayTo" in OPTIONS:
        return program.relay
    return program.follow


def make_worker(program, worker_class, pool_class):
    handler = choose_handler(program)
    if "worker" in OPTIONS:
        return worker_class(program.client, QUEUE, handler, **worker_options(OPTIONS["worker"]))
    if "pool" not in OPTIONS:
        return None

    pool = pool_class(program.client, **select(OPTIONS["pool"], "concurrency"))
    for each in OPTIONS["pool"]["queues"] or ():
        pool.serve(each["queue"], handler, **select(each, "priority", "weight"), **worker_options(each["worker"]))
    return pool


def select(options, *names):
    return {name: options[name] for name in names if name in options}


def plan_with(result):
    return {"runs": [{"result": result, "delayMs": 700}]}


def report_recorded(client):
    for message in client.sent(QUEUE):
        report("sent", id=message.transaction_id, key=message.key, bytes=base64.b64encode(message.bytes).decode())


def report_decided(outcome):
    report("decided", id=outcome.status, n=round((outcome.delay or 0) * 1000))


def in_thread(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def read_commands(obey, at_end):
    # A buffered reader would hold a lock that the interpreter needs when it exits.
    with open(0, "rb", buffering=0, closefd=False) as lines:
        for line in lines:
            obey(json.loads(line))
    at_end()


class AsyncProgram:
    def __init__(self, client):
        self.client = client
        self.queue = client.queue(QUEUE) if QUEUE else None
        self.released = asyncio.Event()
        self.tasks = []

    async def run(self):
        loop = asyncio.get_running_loop()
        input_ended = asyncio.Event()
        worker = make_worker(self, AsyncWorker, AsyncWorkerPool)

        at_end = worker.stop if worker else input_ended.set
        in_thread(
            read_commands,
            lambda command: loop.call_soon_threadsafe(self.obey, command),
            lambda: loop.call_soon_threadsafe(at_end),
        )
        await (worker.run() if worker else input_ended.wait())

    def obey(self, command):
        if "release" in command:
            self.released.set()
        elif "send" in command:
            self.tasks.append(asyncio.create_task(self.send(command["send"])))
        elif "load" in command:
            self.tasks.append(asyncio.create_task(self.send_load(command["load"])))
        elif "endLoad" in command:
            load_ended.set()
        elif "holdMs" in command:
            self.tasks.append(asyncio.create_task(self.hold(command["holdMs"] / 1000)))
        elif "use" in command:
            self.tasks.append(asyncio.create_task(self.use(command["use"])))
        else:
            self.tasks.append(asyncio.create_task(self.call_handle(command)))

    async def use(self, feature):
        try:
            await getattr(self, f"use_{feature}")()
            report("used")
        except Exception as error:
            report_error("failed", error)

    async def use_kv(self):
        store = self.client.kv(QUEUE)
        await store.put("a", 1)
        await store.put_if_absent("a", 2)
        await store.increment("a", 10)
        entry = await store.get("a")
        report("received", n=entry.value)

    async def use_timers(self):
        timers = self.client.timers(QUEUE)
        await timers.schedule("fires", "fires", delay=0.1)
        await timers.schedule("cancelled", "cancelled", delay=3600)
        await timers.cancel("cancelled")
        await self.client.schedules.put(QUEUE, cron="0 3 * * *", queue=QUEUE, data="nightly")

    async def use_outbox(self):
        from psycopg import AsyncConnection  # here, because it slows the start of every scenario

        async with await AsyncConnection.connect(OPTIONS["databaseUrl"]) as tx:
            await AsyncOutbox(QUEUE).send(tx, "rolled back", key="k")
            await tx.rollback()
            await AsyncOutbox(QUEUE).send(tx, "committed", key="k")

    async def use_inbox(self):
        from waggle.inbox import AsyncInboxWorker

        async def handle(tx, message):
            report("received", id=message.idempotency_key)
            worker.stop()

        worker = AsyncInboxWorker(OPTIONS["databaseUrl"], QUEUE, handle)
        await worker.run()

    async def use_testing(self):
        client = AsyncRecordingClient()
        await client.queue(QUEUE).send("hello", transaction_id="one", key="k")
        report_recorded(client)
        for result in RESULTS:
            report_decided(await run_async_handler(self.follow, plan_with(result)))

    async def send(self, message):
        try:
            await self.queue.send(payload_of(message), **send_options(message))
            report("sent", id=message.get("id"))
        except Exception as error:
            report_error("failed", error, id=message.get("id"))

    async def send_load(self, load):
        report("first")
        await asyncio.gather(*(self.send_numbers(f"k{i}", load) for i in range(load["senders"])))
        report("loaded")

    async def send_numbers(self, key, load):
        try:
            for n in numbers(load):
                began = time.monotonic()
                await take_step(self, load, key, n)
                report_step(key, n, began)
                if load.get("intervalMs"):
                    await asyncio.sleep(load["intervalMs"] / 1000)
        except Exception as error:
            report_error("failed", error, key=key)

    async def hold(self, seconds):
        time.sleep(seconds)  # noqa: ASYNC251
        try:
            result = await self.client.kv(QUEUE).increment("held")
            report("received", n=result.value)
        except Exception as error:
            report_error("failed", error)

    async def follow(self, job):
        run = next_run(job)
        report_run("started", job)
        try:
            set_reports(job, run)
            if run.get("block"):
                await self.wait(self.released.wait(), job, ignore_cancel=run.get("ignoreCancel"))
            if "transactTo" in run:
                await self.transact(job, run["transactTo"])
            if "sleepMs" in run:
                await self.wait(asyncio.sleep(run["sleepMs"] / 1000), job)
            if "busyMs" in run:
                await asyncio.sleep(0)
                time.sleep(run["busyMs"] / 1000)  # noqa: ASYNC251
            raise_result(run)
        finally:
            report_run("ended", job)

    async def wait(self, awaitable, job, ignore_cancel=False):
        try:
            await awaitable
        except asyncio.CancelledError:
            report_cancelled(job)
            if not ignore_cancel:
                raise

    async def transact(self, job, queue):
        try:
            await self.client.transaction().send(queue, job.transaction_id).ack(job).commit()
            report("committed", id=job.transaction_id)
        except WaggleError as error:
            report_error("failed", error, id=job.transaction_id)

    async def call_handle(self, command):
        try:
            match command:
                case {"submit": message}:
                    handle = await self.queue.submit(payload_of(message), group=GROUP, **send_options(message))
                    report("sent", id=message.get("id"), handle=str(handle))
                case {"status": text}:
                    handle = self.client.job(text)
                    report_status(handle, await handle.status())
                case {"cancel": text}:
                    handle = self.client.job(text)
                    report("answered", handle=str(handle), state=await handle.cancel())
                case {"wait": text}:
                    handle = self.client.job(text)
                    report_status(handle, await handle.wait(120, on_progress=partial(report_progress, handle)))
        except Exception as error:
            report_error("failed", error)

    async def relay(self, job):
        report_received(job)
        await self.client.queue(OPTIONS["relayTo"]).send(job.data, transaction_id=job.transaction_id)


class BlockingProgram:
    def __init__(self, client):
        self.client = client
        self.queue = client.queue(QUEUE) if QUEUE else None
        self.released = threading.Event()

    def run(self):
        worker = make_worker(self, Worker, WorkerPool)
        if worker is None:
            read_commands(self.obey, lambda: None)
            return

        in_thread(read_commands, self.obey, worker.stop)
        worker.run()

    def obey(self, command):
        if "release" in command:
            self.released.set()
        elif "send" in command:
            in_thread(self.send, command["send"])
        elif "load" in command:
            in_thread(self.send_load, command["load"])
        elif "endLoad" in command:
            load_ended.set()
        elif "holdMs" in command:
            in_thread(self.hold, command["holdMs"] / 1000)
        elif "use" in command:
            in_thread(self.use, command["use"])
        else:
            in_thread(self.call_handle, command)

    def use(self, feature):
        try:
            getattr(self, f"use_{feature}")()
            report("used")
        except Exception as error:
            report_error("failed", error)

    def use_kv(self):
        store = self.client.kv(QUEUE)
        store.put("a", 1)
        store.put_if_absent("a", 2)
        store.increment("a", 10)
        entry = store.get("a")
        report("received", n=entry.value)

    def use_timers(self):
        timers = self.client.timers(QUEUE)
        timers.schedule("fires", "fires", delay=0.1)
        timers.schedule("cancelled", "cancelled", delay=3600)
        timers.cancel("cancelled")
        self.client.schedules.put(QUEUE, cron="0 3 * * *", queue=QUEUE, data="nightly")

    def use_outbox(self):
        from psycopg import Connection  # here, because it slows the start of every scenario

        with Connection.connect(OPTIONS["databaseUrl"]) as tx:
            Outbox(QUEUE).send(tx, "rolled back", key="k")
            tx.rollback()
            Outbox(QUEUE).send(tx, "committed", key="k")

    def use_inbox(self):
        from waggle.inbox import InboxWorker

        def handle(tx, message):
            report("received", id=message.idempotency_key)
            worker.stop()

        worker = InboxWorker(OPTIONS["databaseUrl"], QUEUE, handle)
        worker.run()

    def use_testing(self):
        client = RecordingClient()
        client.queue(QUEUE).send("hello", transaction_id="one", key="k")
        report_recorded(client)
        for result in RESULTS:
            report_decided(run_handler(self.follow, plan_with(result)))

    def send(self, message):
        try:
            self.queue.send(payload_of(message), **send_options(message))
            report("sent", id=message.get("id"))
        except Exception as error:
            report_error("failed", error, id=message.get("id"))

    def send_load(self, load):
        report("first")
        senders = [in_thread(self.send_numbers, f"k{i}", load) for i in range(load["senders"])]
        for sender in senders:
            sender.join()
        report("loaded")

    def send_numbers(self, key, load):
        try:
            for n in numbers(load):
                began = time.monotonic()
                take_step(self, load, key, n)
                report_step(key, n, began)
                if load.get("intervalMs"):
                    time.sleep(load["intervalMs"] / 1000)
        except Exception as error:
            report_error("failed", error, key=key)

    def hold(self, seconds):
        time.sleep(seconds)
        try:
            report("received", n=self.client.kv(QUEUE).increment("held").value)
        except Exception as error:
            report_error("failed", error)

    def follow(self, job):
        run = next_run(job)
        report_run("started", job)
        try:
            set_reports(job, run)
            if run.get("block"):
                self.block(job, ignore_cancel=run.get("ignoreCancel"))
            if "transactTo" in run:
                self.transact(job, run["transactTo"])
            if "sleepMs" in run and job.cancelled.wait(run["sleepMs"] / 1000):
                report_cancelled(job)
                raise job.cancel_reason
            if "busyMs" in run:
                time.sleep(run["busyMs"] / 1000)
            raise_result(run)
        finally:
            report_run("ended", job)

    def block(self, job, ignore_cancel):
        # A thread cannot wait for two events at once.
        while not job.cancelled.is_set():
            if self.released.wait(0.02):
                return

        report_cancelled(job)
        if not ignore_cancel:
            raise job.cancel_reason

    def transact(self, job, queue):
        try:
            self.client.transaction().send(queue, job.transaction_id).ack(job).commit()
            report("committed", id=job.transaction_id)
        except WaggleError as error:
            report_error("failed", error, id=job.transaction_id)

    def call_handle(self, command):
        try:
            match command:
                case {"submit": message}:
                    handle = self.queue.submit(payload_of(message), group=GROUP, **send_options(message))
                    report("sent", id=message.get("id"), handle=str(handle))
                case {"status": text}:
                    handle = self.client.job(text)
                    report_status(handle, handle.status())
                case {"cancel": text}:
                    handle = self.client.job(text)
                    report("answered", handle=str(handle), state=handle.cancel())
                case {"wait": text}:
                    handle = self.client.job(text)
                    report_status(handle, handle.wait(120, on_progress=partial(report_progress, handle)))
        except Exception as error:
            report_error("failed", error)

    def relay(self, job):
        report_received(job)
        self.client.queue(OPTIONS["relayTo"]).send(job.data, transaction_id=job.transaction_id)


async def run_async():
    async with AsyncClient(OPTIONS["urls"], **client_options()) as client:
        await AsyncProgram(client).run()


def run_blocking():
    with Client(OPTIONS["urls"], **client_options()) as client:
        BlockingProgram(client).run()


def main():
    try:
        if sys.argv[1] == "asyncio":
            asyncio.run(run_async())
        else:
            run_blocking()
    except WaggleError as error:
        report_error("stopped", error)
        sys.exit(1)
    report("stopped", n=next(started) - 1)


if __name__ == "__main__":
    main()
