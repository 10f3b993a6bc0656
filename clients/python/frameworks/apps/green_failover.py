"""Under gevent, a client that has learned a second route goes on when its only URL stops responding."""

from gevent import monkey

monkey.patch_all()

# ruff: noqa: E402
import json
import time

from gevent.event import Event
from gevent.pywsgi import WSGIServer
from observe import report

from waggle import Client

proved = Event()
frozen = Event()


def broker(name):
    def respond(request, start_response):
        if name == "first" and frozen.is_set():
            time.sleep(600)

        body = {"results": [{"rows": [], "missing": ["k"]}]}
        if request["PATH_INFO"] == "/api/v1/brokers":
            members = [
                {"id": each, "url": f"http://127.0.0.1:{server.server_port}", "ready": True, "proof": each}
                for each, server in servers.items()
            ]
            ports = {"port": servers[name].server_port, "clientPort": int(request["REMOTE_PORT"])}
            body = {"self": name, **ports, "challenge": "K", "brokers": members}
            if name == "second":
                proved.set()
        elif request["PATH_INFO"] == "/api/v1/kv":
            report("served", name)

        names = [(header, name) for header in ("Waggle-Proof", "Waggle-Broker", "Waggle-Peer-Receiver")]
        start_response("200 OK", [("Waggle-Brokers", "1"), *names])
        return [json.dumps(body).encode()]

    return WSGIServer(("127.0.0.1", 0), respond, log=None)


servers = {name: broker(name) for name in ("first", "second")}
for server in servers.values():
    server.start()

with Client(f"http://127.0.0.1:{servers['first'].server_port}", timeout=600) as client:
    client.kv("a").get("k")
    proved.wait()
    frozen.set()
    for n in range(20):
        client.kv(f"n{n}").get("k")
