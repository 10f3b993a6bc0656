"""A task, and the three ways to send its job: a push, a unique submit and the outbox."""

import contextlib
import copy
import dataclasses
import functools
import inspect
import uuid
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Unpack

from .._client import AsyncClient
from .._deadline import Deadline, check_send_timeout
from .._duration import milliseconds
from .._eager import eager
from .._handle.ref import JobRef, parse_ref, ref_of
from .._message import Message, encode_item, metadata_fields, timing_fields, with_payload
from .._tags import TAGS_HEADER, check_tags, encode_tags, tags_of, with_inherited
from .._worker.job import Job
from ..errors import InvalidRequestError, UnavailableError
from ..outbox import OutboxMessage
from . import api, tracing
from .context import current_attempt
from .flow_id import work_headers
from .handle import TaskHandle
from .middleware import Send, sending
from .notices import Notices
from .options import (
    FROM_A_JOB,
    GROUP,
    SubmitOptions,
    TaskOptions,
    check_external_options,
    check_name,
    check_submit_options,
    check_task_options,
    refuse,
    rules_of,
    schedule_fields,
)
from .routing import task_partition
from .signature import Signature, check_function
from .task_limits import limits_of
lazy from .._steps.sending import find
lazy from .app import App


class Definition:
    """What a decorator has declared."""

    def __init__(self, app: App, function: Callable[..., Any], options: TaskOptions, is_external: bool) -> None:
        check_function(function)
        check_task_options(options)
        if is_external:
            check_external_options(options)
        self.app = app
        self.name = check_name(options.get("name", getattr(function, "__name__", "")), "task")
        self.function = function
        self.is_async = inspect.iscoroutinefunction(function)
        self.is_external = is_external
        self.rules = rules_of(options)
        self.priority = options.get("priority", "normal")
        self.limits = limits_of(app.name, self.name, function, options.get("limit"))

        self.cron = options.get("cron")
        self.schedule_fields = schedule_fields(options)
        # Is told of an attempt whose call does not return to the worker, and of the cause.
        self.on_loss: Callable[[Job[Any], BaseException], None] | None = None
        self.step_notices = Notices(self.name)
        self._ignores_unknown_args = options.get("ignore_unknown_args", False)
        self._signature: Signature | None = None

    @property
    def signature(self) -> Signature:
        """The function's types. They are read late, because its module may define them below it."""
        if self._signature is None:
            self._signature = Signature(self.function, self.is_external, self._ignores_unknown_args)
        return self._signature


class Task[**P, R]:
    """A function that runs as a job, with the parameters `P` and the result `R`. Get one from `App.task`."""

    def __init__(self, definition: Definition) -> None:
        functools.update_wrapper(self, definition.function, ("__module__", "__name__", "__qualname__", "__doc__"), ())
        self._definition = definition
        self._options: SubmitOptions = {}

    @property
    def name(self) -> str:
        """The name that its jobs have in the header `waggle-task`."""
        return self._definition.name

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        """Call the function itself, without a job."""
        if self._definition.is_external:
            raise InvalidRequestError(f"the task {self.name!r} has no handler in this program; submit it")
        return self._definition.function(*args, **kwargs)

    def __repr__(self) -> str:
        return f"<Task {self.name} of {self._definition.app.name}>"

    def options(self, **options: Unpack[SubmitOptions]) -> Task[P, R]:
        """Return a copy of the task that sends with these options, in addition to earlier ones."""
        changed = copy.copy(self)
        changed._options = self._options | options
        check_submit_options(changed._options)
        return changed

    def submit(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskHandle[R]:
        """Send a job, and return when it is durable. Raises InvalidRequestError for arguments that do not fit."""
        return Submission(self._definition, self._options, args, kwargs).submit()

    def submit_async(self, /, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, TaskHandle[R]]:
        """Do the same as `submit` in asyncio. The arguments are encoded at the call."""
        return Submission(self._definition, self._options, args, kwargs).submit_async()

    if not TYPE_CHECKING:  # Type checkers would lose the task's parameters in the decorator.
        submit_async = eager(submit_async)

    def job(self, /, *args: P.args, **kwargs: P.kwargs) -> FlowJob[R]:
        """Return a job for a flow, without sending it. It may have `key`, `priority`, `headers` and `tags`."""
        refuse(self._options, "in a flow", "transaction", remedy=FROM_A_JOB)
        refuse(self._options, "in a flow", "delay", "debounce", "unique", "send_timeout")
        return FlowJob(Submission(self._definition, self._options, args, kwargs))

    def handle(self, text: str) -> TaskHandle[R]:
        """Restore the handle of one of this task's jobs from its string, without a request."""
        return self._handle_of(parse_ref(text))

    def find(self, unique: str) -> TaskHandle[R] | None:
        """Return the handle of the unfinished job that was submitted with this `unique` value, or None."""
        app = self._definition.app
        ref = app._connection.call(find(app.name, self.name, unique, app._send_timeout))
        return None if ref is None else self._handle_of(ref)

    async def find_async(self, unique: str) -> TaskHandle[R] | None:
        """Do the same as `find` in asyncio."""
        app = self._definition.app
        ref = await app._connection.call_async(find(app.name, self.name, unique, app._send_timeout))
        return None if ref is None else self._handle_of(ref)

    def _handle_of(self, ref: JobRef) -> TaskHandle[R]:
        return TaskHandle(self._definition.app._connection, ref, self._definition.signature.result_type)


class FlowJob[R]:
    """A task with its arguments, for a stage of a flow. Get one from `Task.job`."""

    def __init__(self, submission: Submission) -> None:
        self._submission = submission


class Submission:
    """One job with checked arguments."""

    def __init__(
        self, task: Definition, options: SubmitOptions, args: Sequence[object], kwargs: Mapping[str, object]
    ) -> None:
        try:
            self._arguments = task.signature.encode(args, kwargs)
        except InvalidRequestError as problem:
            raise InvalidRequestError(f"invalid arguments for the task {task.name!r}: {problem}") from None

        self.task = task
        self.queue = f"{task.app.name}.{options.get('priority') or task.priority}"
        self.transaction_id = str(uuid.uuid4())
        # Replaces the task's partition in a push.
        self.partition: str | None = None
        self.key = options.get("key")
        self._options = options
        self._send_timeout = check_send_timeout(options.get("send_timeout")) or task.app._send_timeout
        self.headers = dict(options.get("headers") or {})
        self._tags = check_tags(options.get("tags"))
        self._connection = task.app._connection

    def submit(self) -> TaskHandle[Any]:
        """Send the job through the app's middleware."""
        send = self._new_send()
        transaction = self._options.get("transaction")
        with sending(self.task.app._send_middleware, send):
            if transaction is None:
                return self._connection.call(lambda client: self._send(client, send))

            self._connection.call(self._declare_for_outbox)
            self._connection.insert(transaction, self.queue, self._outbox_message(send), self._options.get("delay"))
            return self._outbox_handle()

    async def submit_async(self) -> TaskHandle[Any]:
        """Do the same in asyncio."""
        send = self._new_send()
        transaction = self._options.get("transaction")
        with sending(self.task.app._send_middleware, send):
            if transaction is None:
                return await self._connection.call_async(lambda client: self._send(client, send))

            await self._connection.call_async(self._declare_for_outbox)
            message = self._outbox_message(send)
            await self._connection.insert_async(transaction, self.queue, message, self._options.get("delay"))
            return self._outbox_handle()

    def work(self) -> list[object]:
        """Describe what the caller has asked for, without what middleware adds."""
        key = self._options.get("key") or ""
        return [self.queue, self.task.name, key, work_headers(self.headers), self._arguments]

    def flow_fields(self) -> dict[str, object]:
        """Return the job as a part of a flow's request, after the app's middleware."""
        send = self._new_send()
        with sending(self.task.app._send_middleware, send):
            return {"queue": self.queue, "payload": send.arguments, **metadata_fields(self._message(send))}

    def _new_send(self) -> Send:
        """Call this in the sender's context, where a handler's job passes its tags on."""
        attempt = current_attempt.get()
        inherited = tags_of(self.headers) if attempt is None else attempt.job.tags | tags_of(self.headers)
        tags = with_inherited(self._tags, inherited) if inherited else self._tags

        headers = dict(self.headers)
        if tags:
            headers[TAGS_HEADER] = encode_tags(tags)
        return Send(task=self.task.name, queue=self.queue, arguments=self._arguments, headers=headers)

    def _message(self, send: Send) -> Message[Any]:
        key = self._options.get("key")
        delay = self._options.get("delay") or None
        return Message(send.arguments, key=key, headers=send.headers, delay=delay)

    def _push_partition(self, send: Send) -> str:
        if self.partition is not None:
            return self.partition

        place = self._connection.spread(self.task.app.name).place(self.task.name, self.task.limits, send.arguments)
        return task_partition(self.task.name, place)

    async def _try_to_declare(self, client: AsyncClient, deadline: Deadline) -> None:
        await self._connection.declaration(client, self.task.app.name).attempt(deadline)

    async def _declare_for_outbox(self, client: AsyncClient) -> None:
        with contextlib.suppress(UnavailableError):  # The job itself needs no broker.
            await self._try_to_declare(client, client._producer.deadline(self._send_timeout))

    async def _send(self, client: AsyncClient, send: Send) -> TaskHandle[Any]:
        deadline = client._producer.deadline(self._send_timeout)
        if self._options.get("unique") is not None:
            return await self._send_unique(client, self._message(send), deadline)

        item = encode_item(self.queue, self._message(send), self.transaction_id)
        await self._try_to_declare(client, deadline)
        if not self.key:  # The partition depends on the declaration's salt.
            item.place_in(self._push_partition(send))

        results = await client._producer.send(self.queue, [item], deadline)
        tracing.record_message(results[0].message_id, item.partition)
        return self._handle(ref_of(self.queue, GROUP, item, results[0]))

    async def _send_unique(self, client: AsyncClient, message: Message[Any], deadline: Deadline) -> TaskHandle[Any]:
        fields = {
            "queue": self.queue,
            "unique": self._options["unique"],
            "transactionId": self.transaction_id,
            **metadata_fields(message),
            **timing_fields(message),
        }
        debounce = self._options.get("debounce")
        if debounce is not None:
            fields["debounceMs"] = milliseconds(debounce)
        body = with_payload(fields, message.data)

        await self._connection.declaration(client, self.task.app.name).require(deadline)
        request = functools.partial(api.submit, client._transport, "tasks/submit", body, deadline, affinity=self.queue)
        response = await client._producer.in_order([self.queue], request, deadline)
        ref, duplicate = response.read(lambda fields: (parse_ref(fields["job"]), fields["duplicate"]))
        tracing.record_message(ref.id or ref.message_id, ref.partition)
        if not duplicate:
            ref = dataclasses.replace(ref, sent_key=message.key)
        return self._handle(ref, duplicate)

    def _outbox_message(self, send: Send) -> OutboxMessage[Any]:
        key = self._options.get("key")
        return OutboxMessage(send.arguments, key=key, headers=send.headers, transaction_id=self.transaction_id)

    def _outbox_handle(self) -> TaskHandle[Any]:
        """Mark the job as spooled, so that its handle waits for it to reach the queue."""
        key = self._options.get("key") or None
        return self._handle(JobRef(self.queue, GROUP, key=key, transaction_id=self.transaction_id, spooled=True))

    def _handle(self, ref: JobRef, duplicate: bool = False) -> TaskHandle[Any]:
        return TaskHandle(self._connection, ref, self.task.signature.result_type, duplicate)
