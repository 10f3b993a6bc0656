"""Gets the outcome of a wait: from an earlier run, or from the brokers once it is over."""

from functools import partial

from .._client import AsyncClient
from .._handle.status import JobStep
from .._json import dumps
from .._tasks.api import Row
from .call import Call
from .history import returned_key
from .idle import IdleCalls
from .rules import Suspended
from .state import RunState
lazy from .child import Child


class Wait:
    """One call of `sleep`, `wait_for`, `receive` or `run`, whose request has these fields."""

    def __init__(self, state: RunState, idle: IdleCalls, call: Call, fields: Row, child: Child | None) -> None:
        self._state = state
        self._idle = idle
        self._call = call
        self._fields = fields
        self._unsubmitted = child

    async def outcome(self) -> JobStep:
        """Return the wait when it has ended and its turn has come. Raises Suspended, or a stored error."""
        state, call = self._state, self._call
        step = await state.begin(call)
        self._check_support()

        if step is None or step.state == "waiting":
            step = await self._await_end(step)
        if step.kind != "receive" or not call.is_taking:
            await state.await_turn(call, step)

        state.hand_over(call, step)
        return step

    def _check_support(self) -> None:
        if self._state.history.has_workflows:
            return

        if self._call.kind == "receive":
            self._state.require_workflows("receive")
        if "signal" in self._fields:
            self._state.require_workflows("wait_for with a name")
        if self._idle.has_other_wait(self._call):
            self._state.require_workflows("a wait beside another")

    async def _await_end(self, stored: JobStep | None) -> JobStep:
        state, call = self._state, self._call
        stay = partial(self._idle.stay, call, call.key, topics=self._fields.get("topics", ()))

        # One poll checks all the waits of a woken job.
        is_one_of_several = stored is not None and bool(state.history.pending_beside(call.key))
        if is_one_of_several or state.rules.is_undoing:
            await stay(is_checked=False)

        while (step := await self._ask()).state == "waiting":
            if not state.history.has_workflows:
                await self._suspend_at_once(step)
            await self._submit_child(step)
            await stay()
        return step

    async def _suspend_at_once(self, step: JobStep) -> None:
        """Do what an older broker allows, which cannot be polled."""
        await self._state.await_turn(self._call, step)
        await self._submit_child(step)
        self._state.rules.suspend([step.name])
        raise Suspended(step.name)

    async def _submit_child(self, step: JobStep) -> None:
        state, call = self._state, self._call
        state.check_may_begin(call)
        child, self._unsubmitted = self._unsubmitted, None
        if child is None:
            return

        with state.failing_the_attempt(), state.in_context(None):
            submit = child.encode(step)
        await state.request(call, lambda client: state.routes.outlast_outages(partial(submit, client)))

    async def _ask(self) -> JobStep:
        state, call = self._state, self._call
        if call.kind != "receive":
            return await state.request(call, partial(state.store_in_order, call, self._fields, None))

        # Any earlier outcome may make the handler abandon the receive. So it takes its turn before a message.
        while True:
            await state.order.await_turn(call)
            await self._settle_cancelled_receives()
            state.check_may_begin(call)

            call.is_taking = True
            step = await state.request(call, self._take)
            if step is not None and step.state != "waiting":
                return step

            call.is_taking = False
            state.order.step_aside(call)
            if step is not None:
                return step

    async def _settle_cancelled_receives(self) -> None:
        """Store that the handler has abandoned a request for a message, which is returned if there was one."""
        errors = self._state.errors.pending()
        if any(error.call.is_taking for error in errors):
            await self._state.request(self._call, partial(self._state.errors.store, errors, self._call))

    async def _take(self, client: AsyncClient) -> JobStep | None:
        """Return None if the receive must wait for another turn. This runs on the client's thread."""
        state, call = self._state, self._call
        async with state.routes.storing:
            if state.order.is_overtaken(call):
                return None

            returned = state.history.returned_message(self._fields["topics"])
            if returned is None:
                return await state.routes.store(client, call.key, self._fields)

            reference = dumps({"from": returned, "abandons": call.key})
            if not state.order.rename(call, returned_key(call.key)):
                return None

            step = await state.routes.store(client, call.key, {"kind": "step"}, reference)
            state.order.join_stored(call)
            return step
