"""When a worker sends its next pop, and what it learns from its handlers."""

from worker_support import DEADLINE, succeed, until

from waggle._worker import engine, handlers, slots
from waggle._worker.lending import IN_CHILDREN


async def test_the_jobs_of_a_long_poll_have_a_head_start_over_the_next(rig, monkeypatch):
    monkeypatch.setattr(engine, "_HEAD_START", 2 * DEADLINE)
    pops_until_push = []

    def push_at_the_first_wait(request):
        if request.pop and str(request.pop.get("wait")).lower() == "true" and not pops_until_push:
            pops_until_push.append(len(rig.pops()))
            rig.push(0)

    rig.intercept = push_at_the_first_wait
    async with rig.working(succeed, concurrency=4):
        await until(rig.acks)
    assert [len(rig.pops())] == pops_until_push


async def test_the_wait_for_a_child_does_not_keep_pops_small(rig, monkeypatch):
    """Each call seems to wait ten minutes for its child, and then takes no time."""
    finish = slots.Slots._finish

    def finish_after_a_wait(self, call, error):
        call.scheduled -= 600
        finish(self, call, error)

    monkeypatch.setattr(slots.Slots, "_finish", finish_after_a_wait)
    monkeypatch.setattr(handlers.TaskRunner, "lending", IN_CHILDREN)
    rig.push(*range(60))
    async with rig.working(succeed, concurrency=1, delivery="message"):
        await until(lambda: len(rig.acks("completed")) == 60)
    assert len(rig.pops()) < 30
