# Run the worker with `python -m waggle.tasks shop:app`, and send jobs with `python shop.py`.
# With OpenTelemetry set up, as by `opentelemetry-instrument`, each trace continues into the handlers.
from waggle.tasks import App, Outcomes

app = App("shop")


@app.task(retries=5)
async def send_email(to: str) -> str:
    return f"sent to {to}"


@app.task
def reindex(product: int, version: int) -> str:
    return f"indexed {product} at version {version}"


@app.task(timeout=60)
def resize(photo: str) -> str:
    return photo.upper()


@app.task
def publish(resized: Outcomes[str], album: str) -> list[str]:
    return [album, *resized.results()]


@app.task(cron="0 6 * * *")
def digest() -> None:
    send_email.submit("team@example.com")


if __name__ == "__main__":
    welcome = send_email.options(unique="ana").submit("ana@example.com")
    urgent = send_email.options(priority="high").submit("ben@example.com")
    for version in range(3):
        indexed = reindex.options(unique="7", debounce=0.2).submit(7, version)
    album = app.flow(resize.job(photo) for photo in "abc").then(publish.job(album="summer")).submit()

    for handle in (welcome, urgent, indexed, album):
        print(handle.result(timeout=60))
