"""The state machine of discovery, probes and silence, on a simulated clock."""

import collections
import random

import pytest
from routing_support import A, B, C, D, E, Node, Simulation

from waggle._routing.listing import Endpoints, Listing, Member
from waggle._routing.route import NEVER, Answer, Kind, Leave, ListRequest, Lookup, Probe, State

NAME = "http://waggle:6632"
THREE = {"waggle": ["10.0.0.1", "10.0.0.2", "10.0.0.3"]}


def learned(size=3):
    return Simulation([A], [A, B, C, D, E][:size]).begin()


def without_discovery(*urls):
    return Simulation(urls, discovery=False).begin()


def test_one_url_is_enough_and_nothing_is_logged():
    simulation = learned()
    assert simulation.order() == [A, B, C]

    simulation.run(120)
    assert simulation.order() == [A, B, C]
    assert (len(simulation.times(Probe)), simulation.lines) == (2, [])
    assert len(simulation.times(ListRequest, since=22)) == 20


@pytest.mark.parametrize("mode", ["dead", "frozen", "failing", "unready", "foreign"])
def test_a_listed_address_gets_no_request_without_a_proof(mode):
    simulation = Simulation([A], [A, B])
    simulation.nodes[B].mode = mode
    simulation.begin().fail(A)
    simulation.nodes[A].mode = "dead"
    simulation.run(60)

    assert simulation.order() == [A]
    assert (simulation.times(ListRequest, B), simulation.lines) == ([], [])


@pytest.mark.parametrize(
    ("urls", "options", "mode"),
    [([A], {"discovery": False}, "ok"), ([A], {}, "old"), ([NAME], {"discovery": False}, "ok")],
)
def test_a_single_route_without_discovery_has_no_background_work(urls, options, mode):
    simulation = Simulation(urls, [A, B], names=THREE, **options)
    simulation.nodes[A].mode = mode
    simulation.begin().wait_at(urls[0])
    simulation.routes.suspect(simulation.route(urls[0]), simulation.now)
    simulation.fail(urls[0])

    assert simulation.order() == urls
    assert (simulation.routes.wake_at, simulation.actions) == (NEVER, [])


def test_a_proxy_is_not_bypassed_and_is_asked_again_after_five_minutes():
    simulation = Simulation([A], [A, B])
    simulation.is_proxied = True
    simulation.begin()
    simulation.nodes[C] = Node("c")
    simulation.respond(A)
    simulation.run(400)

    assert simulation.times(ListRequest) == [0, 300]
    assert (simulation.order(), simulation.times(Probe)) == ([A], [])


def test_a_url_with_a_path_is_never_asked():
    simulation = Simulation([f"{A}/mq", f"{B}/mq"], [A, B]).begin()
    simulation.fail(f"{B}/mq")
    simulation.run(10)
    assert simulation.times(ListRequest) == []


@pytest.mark.parametrize(
    ("endpoints", "is_direct"),
    [
        (Endpoints("10.0.0.1", 6632, 1, ("10.0.0.9", "10.0.0.1")), True),
        (Endpoints("::ffff:10.0.0.1", 6632, 1, ("10.0.0.1",)), True),
        (Endpoints("10.0.0.1", 80, 50_000, ("10.0.0.1",)), False),
        (Endpoints("10.0.0.9", 7000, 50_000, ("10.0.0.1",)), False),
        (Endpoints("10.0.0.9", 6632, 50_000, ("10.0.0.1",)), False),
        (Endpoints("10.0.0.1", 6632, 50_000), False),
        (Endpoints("127.0.0.1", 7000, 50_000), True),
        (Endpoints("::1", 7000, 50_000), True),
        (Endpoints("127.0.0.1", 7000, 50_001), False),
        (Endpoints("127.0.0.1", 6632, 50_000, ("127.0.0.1",)), False),
    ],
)
def test_only_a_direct_route_gives_a_list(endpoints, is_direct):
    simulation = Simulation([A])
    members = Member("a", A, "10.0.0.1", 6632, True, "p"), Member("b", B, "10.0.0.2", 6632, True, "p")
    simulation.routes.listed(simulation.route(A), Answer(), Listing("a", 7000, 50_000, "c", members), endpoints, 0)
    assert len(simulation.routes.routes) == (2 if is_direct else 1)


def test_an_empty_list_is_no_information():
    simulation = learned()
    for node in simulation.nodes.values():
        node.is_listed = False
    simulation.run(12)

    assert simulation.route(A).is_direct
    assert (simulation.order(), simulation.times(Probe, since=2)) == ([A, B, C], [])


@pytest.mark.parametrize(("receiver", "at", "count"), [(f"id-{B}", 2, 3), (None, 2, 2), (f"id-{B}", 20, 2)])
def test_a_learned_route_gives_a_list_only_as_the_proven_broker(receiver, at, count):
    simulation = learned(2)
    listing = Listing("b", 1, 1, "c", (Member("c", C, "10.0.0.3", 6632, True, "p"),))
    simulation.routes.listed(simulation.route(B), Answer(receiver=receiver), listing, Endpoints("", 0, 0), at)
    assert len(simulation.routes.routes) == count


def test_a_changed_header_brings_a_list_at_most_four_times_a_second():
    simulation = learned(2)
    for n in range(100):
        simulation.routes.responded(simulation.route(A), simulation.now, f"v{n}")
        simulation.run(0.01)
    assert len(simulation.times(ListRequest, since=2)) in (4, 5)


def test_a_joined_broker_gets_its_share_and_the_other_queues_stay():
    simulation = learned()
    before = [simulation.order(affinity=f"q{n}")[0] for n in range(400)]
    simulation.nodes[D] = Node("d")
    simulation.run(5.1)

    after = [simulation.order(affinity=f"q{n}")[0] for n in range(400)]
    assert all(new in (old, D) for old, new in zip(before, after, strict=True))
    assert min(collections.Counter(after).values()) > 70


def test_the_hash_uses_the_advertised_url():
    by_name = Simulation([NAME], [A, B, C], names={"waggle": ["10.0.0.1"]}).begin()
    by_address = learned()
    for n in range(30):
        assert [A if each == NAME else each for each in by_name.order(affinity=f"q{n}")] == by_address.order(
            affinity=f"q{n}"
        )


@pytest.mark.parametrize(
    ("responding", "silent", "options", "order"),
    [
        ([], [], {}, [A, B, C]),
        ([], [], {"prefer": C}, [C, A, B]),
        ([A], [B], {"prefer": A}, [C]),
        ([B, C], [A], {}, [B, C, A]),
        ([B, C], [A], {"prefer": C}, [C, B, A]),
        ([C], [A, B], {"prefer": B}, [C, B, A]),
        ([], [A], {"prefer": A, "pinned": True}, [A]),
        ([], [], {"prefer": D, "pinned": True}, []),
    ],
)
def test_the_order_of_routes(responding, silent, options, order):
    simulation = without_discovery(A, B, C)
    for name in responding + silent:
        simulation.fail(name, has_responded=name in responding)
    assert simulation.order(**options) == order


@pytest.mark.parametrize(("has_responded", "order"), [(True, [B, A]), (False, [A])])
def test_a_learned_route_is_a_last_resort_only_while_it_responds(has_responded, order):
    simulation = learned(2)
    simulation.fail(A)
    simulation.fail(B, has_responded)
    assert simulation.order() == order


def test_only_a_probe_brings_a_route_up():
    simulation = without_discovery(A, B)
    simulation.fail(A)
    simulation.respond(A)
    assert simulation.order() == [B]

    simulation.run(1.1)
    assert simulation.order() == [A, B]
    assert simulation.lines == [f"broker is unavailable: {A}: planned", f"broker is available again: {A}"]


def test_a_probe_from_before_a_failure_does_not_count():
    simulation = without_discovery(A, B)
    simulation.nodes[A].latency = 0.2
    simulation.routes.suspect(simulation.route(A), simulation.now)
    simulation.run(0.1)
    simulation.fail(A, has_responded=True)
    simulation.run(1)
    assert simulation.order() == [B]


@pytest.mark.parametrize(
    ("name", "mode", "has_responded", "times"),
    [
        (A, "dead", False, [1, 3, 7, 12, 17, 22, 27, 32, 37]),
        (A, "failing", True, [5, 10, 15, 20, 25, 30, 35]),
        (A, "unready", True, [5, 10, 15, 20, 25, 30, 35]),
        (B, "dead", False, [1, 3, 7, 15, 31]),
    ],
)
def test_probes_slow_down_and_the_failure_is_logged_once(name, mode, has_responded, times):
    simulation = without_discovery(A, B, C)
    simulation.nodes[name].mode = mode
    simulation.fail(name, has_responded)
    simulation.run(39)
    simulation.fail(name, has_responded)
    simulation.run(0.1)

    assert simulation.times(Probe, since=2) == times
    assert len(simulation.lines) == 1


def test_requests_without_a_route_have_all_probed_every_200_ms():
    simulation = without_discovery(A, B)
    for name in (A, B):
        simulation.nodes[name].mode = "dead"
        simulation.fail(name)
    for _ in range(30):
        simulation.order()
        simulation.run(0.021)
    assert simulation.times(Probe, B, since=2) == [0, 0.2, 0.4]


def test_a_route_with_a_server_error_rests_for_five_seconds():
    simulation = without_discovery(A, B)
    for name in (A, B):
        simulation.fail(name, has_responded=True)
    for _ in range(30):
        simulation.order()
        simulation.run(0.021)
    assert simulation.times(Probe, since=2) == []

    simulation.wait_at(A)
    simulation.run(4)
    assert simulation.times(Probe, A, since=2) != []
    assert len(simulation.lines) == 2

    simulation.run(0.5)
    assert [route.state for route in simulation.routes.routes] == [State.UP, State.UP]


@pytest.mark.parametrize("name", [A, B])
def test_a_drain_is_followed_without_a_failed_request(name):
    simulation = learned()
    simulation.nodes[name].mode = "unready"
    simulation.nodes[name].is_ready = False
    simulation.respond(C)
    simulation.run(0.1)

    assert name not in simulation.order()
    assert simulation.lines == [f"broker is unavailable: {name}: it is not ready"]


def test_an_unready_broker_keeps_the_queues_that_it_has_spooled_until_a_request_fails():
    simulation = learned()
    simulation.nodes[B].mode = "unready"
    simulation.routes.suspect(simulation.route(B), simulation.now)
    simulation.run(0.1)
    assert (simulation.order(), simulation.order(prefer=B)) == ([A, C], [B, A, C])

    simulation.fail(B, has_responded=True)
    assert simulation.order(prefer=B) == [A, C]


def test_an_unready_broker_behind_a_load_balancer_takes_no_route_down():
    simulation = without_discovery(A, B)
    simulation.nodes[A].mode = "unready"
    simulation.routes.suspect(simulation.route(A), simulation.now)
    simulation.run(5)
    assert simulation.order() == [A, B]


@pytest.mark.parametrize("hint", ["is_ready", "is_listed"])
@pytest.mark.parametrize(("mode", "order"), [("ok", [A, B, C]), ("dead", [A, C]), ("foreign", [A, C])])
def test_the_list_hints_and_the_probe_decides(hint, mode, order):
    simulation = learned()
    setattr(simulation.nodes[B], hint, False)
    simulation.nodes[B].mode = mode
    simulation.respond(A)
    simulation.run(1.2)
    assert simulation.order() == order


def test_an_unlisted_route_is_probed_less_and_dropped_after_ten_minutes():
    simulation = learned()
    simulation.nodes[B] = Node("b", "dead", is_listed=False)
    simulation.run(590)
    route = simulation.route(B)
    assert len(simulation.times(Probe, B, since=292)) == 10

    simulation.run(30)
    assert route.is_dropped and route not in simulation.routes.routes


def test_a_returned_broker_is_probed_at_once():
    simulation = learned()
    simulation.nodes[B] = Node("b", "dead", is_listed=False)
    simulation.run(100)
    simulation.nodes[B] = Node("new")
    simulation.respond(A)
    simulation.run(0.3)

    assert (simulation.order(), simulation.route(B).receiver) == ([A, B, C], "new")
    assert [line.split(":")[0] for line in simulation.lines] == ["broker is unavailable", "broker is available again"]


@pytest.mark.parametrize(("receiver", "order"), [(f"id-{B}", [A, B]), (None, [A]), ("other", [A])])
def test_a_proof_lapses_unless_the_broker_itself_responds(receiver, order):
    simulation = learned(2)
    simulation.routes.responded(simulation.route(B), 10, None, receiver)
    simulation.now = 20
    assert simulation.order() == order

    simulation.run(0.1)
    assert (simulation.order(), simulation.lines) == ([A, B], [])


def test_a_list_does_not_revive_a_lapsed_proof():
    simulation = learned(2)
    listing = simulation.routes.known.listing
    simulation.now = 20
    simulation.routes.listed(simulation.route(A), Answer(), listing, Endpoints("10.0.0.1", 6632, 1, ("10.0.0.1",)), 20)
    assert simulation.order() == [A]


@pytest.mark.parametrize(("is_alone", "is_used"), [(False, False), (True, True)])
def test_another_id_than_the_listed_one_counts_only_if_no_route_is_up(is_alone, is_used):
    simulation = learned(2)
    simulation.nodes[B].id = "restarted"
    simulation.routes.misdirected(simulation.route(B), simulation.now)
    if is_alone:
        simulation.nodes[A].mode = "dead"
        simulation.fail(A)
    assert B not in simulation.order()

    simulation.run(0.0015)
    assert (B in simulation.order()) == is_used


def test_the_routes_are_limited_and_unlisted_ones_make_room():
    urls = [f"http://10.0.1.{n}:6632" for n in range(1, 200)]
    simulation = Simulation([A], [A, *urls])
    for url in urls:
        simulation.nodes[url].mode = "dead"
    assert len(simulation.begin().routes.routes) == 129

    simulation.nodes = {A: simulation.nodes[A], B: Node("b")}
    simulation.run(6)
    assert (len(simulation.routes.routes), simulation.order()) == (129, [A, B])


def test_each_address_of_a_name_is_a_route_and_the_name_a_last_resort():
    simulation = Simulation([NAME, D], [A, B, C, D], names={"waggle": ["10.0.0.1", "::2", "10.0.0.2"]}).begin()
    assert simulation.order() == [f"{NAME} (10.0.0.1)", f"{NAME} (10.0.0.2)", D, C, NAME]
    assert simulation.order(prefer=NAME)[0] == NAME

    simulation.names = {"waggle": []}
    simulation.run(30)
    assert len(simulation.order()) == 5

    simulation.names = {"waggle": ["10.0.0.1"]}
    simulation.run(40)
    assert simulation.order() == [NAME, D, B, C]
    assert (simulation.times(Lookup), simulation.lines) == ([0, 30, 60], [])


@pytest.mark.parametrize(
    ("configured", "advertised", "url", "ip"),
    [
        ("http://u:secret@waggle:6632", "http://10.0.0.2:7000", "http://10.0.0.2:7000", ""),
        ("https://u:secret@waggle:6632", "https://10.0.0.2:7000", "https://waggle:7000", "10.0.0.2"),
        ("https://10.0.0.1:6632", "https://10.0.0.2:7000", "https://10.0.0.2:7000", ""),
        ("https://waggle:6632", "https://two:7000", "https://two:7000", ""),
    ],
)
def test_the_address_of_a_learned_route(configured, advertised, url, ip):
    own = f"{configured.split(':')[0]}://10.0.0.1:6632"
    route = Simulation([configured], [own, advertised], names={"waggle": ["10.0.0.1"]}).begin().route(advertised)
    assert (route.address.url, route.address.ip) == (url, ip)
    assert "authorization" not in route.private_headers("")


def test_a_broker_with_several_routes_costs_one_pause_and_one_line():
    names = {"one": ["10.0.0.1"], "uno": ["10.0.0.1"]}
    simulation = Simulation([B, "http://one:6632", "http://uno:6632"], [A, B], names=names).begin()
    assert simulation.order() == [B, "http://one:6632", "http://uno:6632"]

    simulation.nodes[A].mode = "frozen"
    simulation.wait_at("http://one:6632")
    simulation.run(1.75)
    assert (simulation.order(), len(simulation.lines)) == ([B], 1)

    simulation.nodes[A].mode = "ok"
    simulation.run(10)
    assert (len(simulation.order()), len(simulation.lines)) == (3, 2)


@pytest.mark.parametrize(
    ("mode", "witness", "left"),
    [
        ("frozen", Node("b"), [1.7]),
        ("dead", Node("b"), [1.7]),
        ("failing", Node("b"), [1.7]),
        ("frozen", Node("b", "unready"), [1.7]),
        ("frozen", Node("b", latency=0.4), [2.8]),
        ("frozen", Node("b", "frozen"), []),
        ("frozen", Node("b", "failing"), []),
        ("ok", Node("b"), []),
    ],
)
def test_silence_needs_an_unanswered_probe_and_an_answer_from_another_broker(mode, witness, left):
    simulation = without_discovery(A, B)
    simulation.nodes[A].mode = mode
    simulation.nodes[B] = witness
    for _ in range(100):
        simulation.wait_at(A)
    simulation.run(30)

    assert simulation.times(Leave, A, since=2) == left
    assert simulation.times(Probe, A, since=2)[:2] == ([0.7, 1.4] if mode == "ok" else [0.7, 1.2])


def test_a_slow_link_is_no_silence():
    simulation = without_discovery(A, B)
    simulation.nodes[A].latency = 2
    simulation.nodes[B].latency = 1
    simulation.wait_at(A)
    simulation.run(30)
    assert simulation.times(Leave) == []


def test_an_answer_to_an_earlier_probe_does_not_show_that_the_network_works():
    simulation = without_discovery(A, B)
    simulation.nodes[A].mode = "frozen"
    simulation.nodes[B].latency = 1.3
    simulation.wait_at(A)
    simulation.routes.suspect(simulation.route(B), simulation.now)
    simulation.run(0.1)

    simulation.nodes[B].mode = "frozen"
    simulation.run(30)
    assert simulation.times(Leave) == []


def test_a_route_that_responds_is_not_probed():
    simulation = without_discovery(A, B)
    simulation.wait_at(A)
    for _ in range(20):
        simulation.run(0.6)
        simulation.respond(A)
    assert simulation.actions == []


def test_any_response_ends_a_check():
    simulation = without_discovery(A, B)
    simulation.nodes[A].mode = "frozen"
    simulation.wait_at(A)
    simulation.run(1.6)
    simulation.respond(A)
    simulation.run(5)
    assert simulation.times(Leave, since=2) == [3.3]


def test_at_most_three_other_routes_are_probed():
    simulation = without_discovery(A, B, C, D, E)
    simulation.nodes[A].mode = "frozen"
    simulation.wait_at(A)
    simulation.run(2)
    assert simulation.times(Probe, since=2) == [0.7] + [1.2] * 4


def test_the_time_for_which_the_process_is_held_is_no_silence():
    simulation = without_discovery(A, B)
    simulation.nodes[A].mode = "frozen"
    simulation.wait_at(A)
    simulation.run(1.31)
    simulation.now += 10
    simulation.run(1)
    assert simulation.times(Leave, since=2) == [11.7]


def test_a_request_at_a_last_resort_leaves_when_another_route_returns():
    simulation = without_discovery(A, B)
    for name in (A, B):
        simulation.nodes[name].mode = "frozen"
        simulation.fail(name)
    simulation.wait_at(A)
    simulation.run(10)
    assert simulation.times(Leave) == []

    simulation.nodes[B].mode = "ok"
    simulation.run(5)
    assert len(simulation.times(Leave, A)) == 1


@pytest.mark.parametrize(("urls", "age", "is_needed"), [([A, B], 4.9, False), ([A, B], 5.1, True), ([A], 60, False)])
def test_a_request_that_cannot_be_repeated_needs_a_recent_response(urls, age, is_needed):
    simulation = without_discovery(*urls)
    assert (simulation.routes.probe_first(simulation.route(A), age) is not None) == is_needed


@pytest.mark.parametrize(
    ("name", "answer", "is_fit"),
    [
        (A, Answer(404), True),
        (A, None, False),
        (A, Answer(502), False),
        (A, Answer(is_unready=True), False),
        (B, Answer(), False),
    ],
)
def test_that_request_needs_a_good_answer(name, answer, is_fit):
    simulation = learned()
    probe = simulation.routes.probe_first(simulation.route(name), 10)
    assert simulation.routes.probed_first(probe, answer, 10) == is_fit


@pytest.mark.parametrize(("urls", "discovery", "order"), [([A], True, [B, C]), ([A], False, [A]), ([D], True, [D])])
def test_a_child_starts_from_the_list_that_its_own_urls_have_led_to(urls, discovery, order):
    child = Simulation(urls, [B, C], discovery)
    child.nodes[A] = Node("a", "dead")
    child.routes.inherit(learned().routes.known, 0)
    assert child.order() == urls

    child.fail(urls[0])
    child.run(1)
    assert child.order() == order


@pytest.mark.parametrize("seed", range(8))
def test_after_random_faults_all_brokers_are_used_and_the_lines_alternate(seed):
    rng = random.Random(seed)
    simulation = Simulation([rng.choice([A, NAME])], [A, B, C, D], names=THREE).begin()
    for step in range(150):
        url = rng.choice([A, B, C, D])
        mode = rng.choice(["ok", "ok", "dead", "frozen", "failing", "unready"] + ["foreign"] * (url == D))
        broker_id = f"id{step}" if rng.random() < 0.3 else simulation.nodes[url].id
        simulation.nodes[url] = Node(broker_id, mode, rng.uniform(0, 0.3), rng.random() < 0.8, rng.random() < 0.8)

        name = simulation.order(affinity=str(step))[0]
        rng.choice([simulation.wait_at, simulation.fail])(name)
        simulation.run(rng.expovariate(0.5))

    simulation.nodes = {url: Node(f"last-{url}") for url in simulation.nodes}
    simulation.run(45)
    up = [route for route in simulation.routes.routes if route.state is State.UP and route.advertised]
    assert sorted(route.advertised for route in up) == [A, B, C, D]
    assert all(route.receiver == f"last-{route.advertised}" for route in up if route.kind is Kind.LEARNED)

    for route in simulation.routes.routes:
        lines = [line for line in simulation.lines if line.split(": ")[1] == route.address.name]
        assert ["unavailable" in line for line in lines] == [True, False] * (len(lines) // 2)
