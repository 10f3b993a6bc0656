import os

if os.environ["LOADING"] == "patch_preload_and_send":
    from gevent import monkey

    monkey.patch_all()


def post_worker_init(worker):
    import jobs  # here, so that only --preload imports waggle before the fork

    worker.background = jobs.Background()


def worker_exit(server, worker):
    if hasattr(worker, "background"):
        worker.background.stop()
