"""Limits on the harness's clock."""

import pytest

from waggle import InvalidRequestError, NotFoundError, RetryAfter, WaitTimeoutError
from waggle.tasks import App, Limit, current_job
from waggle.testing import TaskHarness


class Shop:
    """An app whose tasks note their starts."""

    def __init__(self):
        self.app = App("shop")
        self.harness = TaskHarness(self.app)
        self._starts = []

    def task(self, name, limit, default="free"):
        def handler(customer: object = default) -> None:
            self.note(name, customer)

        return self.app.task(handler, name=name, limit=limit)

    def note(self, name, customer=None):
        self._starts.append((self.app._connection.model.now, name, customer))

    def run(self, duration=None):
        """Return the time, task and customer of each start."""
        self.harness.run(duration)
        starts, self._starts = self._starts, []
        return starts

    def times(self, duration=None):
        return [time for time, _, _ in self.run(duration)]


@pytest.fixture
def shop():
    shop = Shop()
    with shop.harness:
        yield shop


def submit_many(task, count, *arguments):
    for _ in range(count):
        task.submit(*arguments)


@pytest.mark.parametrize(
    ("limit", "times"),
    [
        (Limit(rate=2), [0, 0, 0.5, 1]),
        (Limit(rate=2, burst=1), [0, 0.5, 1, 1.5]),
        (Limit(rate=10, per=60), [0, 6, 12, 18]),
        (Limit(rate=10, per=60, burst=3), [0, 0, 0, 6]),
        (Limit(concurrency=1), [0, 0, 0, 0]),
    ],
)
def test_a_rate_starts_full_and_saves_up_only_its_burst(shop, limit, times):
    task = shop.task("page", limit)
    submit_many(task, 4)
    assert shop.times(100) == times

    submit_many(task, 4)
    assert shop.times() == [100 + time for time in times]


@pytest.mark.parametrize("rate", [3, 5, 6, 7])
def test_a_run_has_exactly_the_starts_of_its_duration(shop, rate):
    submit_many(shop.task("page", Limit(rate=rate, burst=1)), 80)
    assert [len(shop.run(duration)) for duration in (0, 1, 9)] == [1, rate, 9 * rate]


def test_tasks_share_a_named_limit_by_value_and_take_turns(shop):
    ocr = shop.app.limit("ocr", rate=1, by="customer")
    page, table = shop.task("page", ocr), shop.task("table", ocr)
    submit_many(page, 3, "ana")
    submit_many(table, 2, "ana")
    table.submit("bob")

    turns = [(time, name, "ana") for time, name in enumerate(["table", "page", "table", "page"], 1)]
    assert shop.run() == [(0, "page", "ana"), (0, "table", "bob"), *turns]


def test_jobs_with_room_keep_their_order(shop):
    task = shop.task("page", Limit(rate=10, by="customer"))
    for customer in "aab":
        task.submit(customer)
    assert [customer for _, _, customer in shop.run()] == list("aab")


def test_one_limit_object_makes_a_budget_for_each_task(shop):
    limit = Limit(rate=1)
    shop.task("page", limit).submit()
    shop.task("table", limit).submit()
    assert shop.times() == [0, 0]


def test_a_limit_covers_all_priorities_and_a_higher_one_goes_first(shop):
    task = shop.task("page", Limit(rate=1))
    for priority in ("low", "normal", "high"):
        task.options(priority=priority).submit(priority)
    assert shop.run() == [(0, "page", "high"), (1, "page", "normal"), (2, "page", "low")]


def test_a_job_takes_from_all_of_its_limits_or_none(shop):
    ocr = shop.app.limit("ocr", rate=1, per=10, burst=2)
    submit_many(shop.task("page", [ocr, Limit(rate=1, per=5)]), 2)
    shop.task("table", ocr).submit()
    assert shop.run() == [(0, "page", "free"), (0, "table", "free"), (10, "page", "free")]


def test_an_omitted_argument_has_the_default_of_its_task(shop):
    ocr = shop.app.limit("ocr", rate=1, by="customer")
    page, table = shop.task("page", ocr), shop.task("table", ocr, default="paid")
    page.submit()
    page.submit("free")
    page.submit(None)
    table.submit()
    assert shop.run() == [(0, "page", "free"), (0, "page", None), (0, "table", "paid"), (1, "page", "free")]


def test_all_ways_to_write_a_value_are_one(shop):
    task = shop.task("page", Limit(rate=1, by="customer"))
    for customer in (7, "7", 7.0, {"a": 1, "b": 2}, {"b": 2, "a": 1}):
        task.submit(customer)
    assert shop.times() == [0, 0, 1, 1, 2]


def test_overrides_apply_until_their_reset(shop):
    ocr = shop.app.limit("ocr", rate=1, per=60, by="customer")
    task = shop.task("page", ocr)

    def second_starts():
        for customer in ("ana", None):
            submit_many(task, 2, customer)
        starts = shop.run(600)
        return {customer: time - starts[0][0] for time, _, customer in starts}

    ocr.set("ana", rate=6)
    ocr.set("ana", concurrency=1)
    ocr.set(rate=2)
    assert second_starts() == {"ana": 10, None: 30}

    assert [ocr.reset(None), ocr.reset(), ocr.reset()] == [False, True, False]
    assert second_starts() == {"ana": 10, None: 60}

    assert ocr.reset("ana")
    assert second_starts() == {"ana": 60, None: 60}


def test_a_hold_is_never_shortened_and_ends_with_a_reset(shop):
    task = shop.task("page", Limit(concurrency=5, by="customer"))
    own = shop.app.limit("page")
    for customer in ("ana", "bob", "eve"):
        task.submit(customer)

    assert own.hold(30, "ana") == own.hold(5, "ana")
    own.hold(10)
    own.hold(3600, "eve")
    assert shop.run(60) == [(10, "page", "bob"), (30, "page", "ana")]

    assert own.reset("eve")
    assert shop.run() == [(60, "page", "eve")]


def test_a_handler_holds_its_limit_and_retries_and_wakes_count(shop):
    ocr = shop.app.limit("ocr", rate=1, per=10)

    @shop.app.task(limit=ocr)
    async def page() -> None:
        shop.note("page")
        if current_job().attempt == 1:
            await ocr.hold_async(30)
            raise RetryAfter(1)
        await current_job().sleep_async("pause", 2)

    page.submit()
    assert shop.times() == [0, 30, 40]


def test_a_held_job_blocks_only_its_key(shop):
    limited, free = shop.task("page", Limit(rate=1)), shop.task("mail", None)
    shop.app.limit("page").hold(5)
    handle = limited.options(key="k").submit()
    free.options(key="k").submit("behind")
    free.submit("beside")

    with pytest.raises(WaitTimeoutError, match="timed out after 4 simulated seconds"):
        handle.result(4)
    assert shop.run() == [(0, "mail", "beside"), (5, "page", "free"), (5, "mail", "behind")]


def test_a_running_job_keeps_its_place_and_a_suspended_one_does_not(shop):
    ocr = shop.app.limit("ocr", concurrency=1)
    page = shop.task("page", ocr)

    @shop.app.task(limit=ocr)
    def book(blocks: bool) -> str:
        try:
            page.submit().result() if blocks else current_job().run("page", page.job())
        except WaitTimeoutError as error:
            return str(error)
        return "read"

    assert book.submit(blocks=False).result() == "read"
    assert "place in a limit" in book.submit(blocks=True).result()

    ocr.set(concurrency=2)
    assert book.submit(blocks=True).result() == "read"


def test_a_stub_has_the_limit_of_its_external_task(shop):
    task = shop.app.external_task(lambda: None, name="page", limit=Limit(rate=1))
    shop.harness.stub(task, lambda: shop.note("page"))
    submit_many(task, 2)
    assert shop.times() == [0, 1]


def test_the_limit_of_the_program_with_the_handler_counts():
    shop, sender = Shop(), App("shop")
    shop.task("page", Limit(rate=1, per=5))
    task = sender.external_task(lambda: None, name="page", limit=Limit(rate=1))
    with TaskHarness(shop.app, sender) as shop.harness:
        submit_many(task, 2)
        assert shop.times() == [0, 5]


def test_changes_are_refused_as_by_a_broker(shop):
    shop.task("page", Limit(rate=1))
    with pytest.raises(NotFoundError, match="has the limit 'unused'"):
        shop.app.limit("unused", rate=1).hold(1)
    with pytest.raises(InvalidRequestError, match="has no by"):
        shop.app.limit("page").set(None, rate=2)
