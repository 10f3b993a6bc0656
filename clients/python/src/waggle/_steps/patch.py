"""The answer of `patched`: whether a job may take the code that a deploy has added."""

from functools import partial

from .._json import dumps
from .call import Call
from .state import RunState


async def answer_for(state: RunState, call: Call) -> bool:
    """Return the stored answer. Without one, store whether the job is here for the first time."""
    step = await state.begin(call)
    if step is not None:
        return bool(step.value)

    state.require_workflows("patched")
    answer = not _has_passed(state)
    if state.rules.is_undoing:
        return answer

    store = partial(state.routes.store, name=call.key, fields={"kind": "patch"}, value=dumps(answer))
    step = await state.request(call, store)
    state.history.keep(step)
    return bool(step.value)


def _has_passed(state: RunState) -> bool:
    """Report whether an earlier run has stored something after the last outcome that this run has got."""
    open_names = state.order.open_names()
    for step in state.history.latest_first():
        if step.name in open_names:  # It may have ended long after the handler came here.
            continue
        if step.kind != "retry":
            return not state.order.was_asked(step.name)
        if not state.order.was_pause_asked(step.name):
            return True
    return False
