// Refreshes the parts of the page that are marked data-live.
const interval = 5000;
const one = (selector) => document.querySelector(selector);
const all = (selector) => [...document.querySelectorAll(selector)];
const clock = () => new Date().toISOString().slice(11, 19) + " UTC";
let loaded = clock();

const paused = () => document.hidden || !one("#follow").checked || one("[name=selected]:checked") || !getSelection().isCollapsed;

const identify = (control) => [control.tagName, control.id, control.href, control.value].join(" ");

// Replaces the content, and keeps the keyboard focus and the tables' scroll positions.
function replace(page) {
  const controls = "[data-live] :is(a, button, input, [tabindex])";
  const focused = identify(document.activeElement);
  const candidates = () => all(controls).filter((control) => identify(control) === focused);
  const position = candidates().indexOf(document.activeElement);
  const scrolled = all(".scroll").map((table) => table.scrollLeft);
  const fresh = page.querySelectorAll("[data-live]");
  all("[data-live]").forEach((part, i) => part.isEqualNode(fresh[i]) || part.replaceWith(fresh[i]));
  all(".scroll").forEach((table, i) => (table.scrollLeft = scrolled[i] ?? 0));
  candidates()[position]?.focus({ preventScroll: true });
}

// Returns the reason if the page could not be refreshed.
async function refresh() {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(15000) });
  if (response.redirected) return location.assign(response.url);
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  // A page that has some data despite an error replaces the old one, and shows that error itself.
  if (!response.ok && !page.querySelector("tbody")) return page.querySelector("#error")?.textContent ?? `The broker returned status ${response.status}.`;
  if (!paused()) {
    replace(page);
    loaded = clock();
  }
}

async function tick() {
  const began = performance.now();
  if (!paused()) {
    const failure = await refresh().catch(() => "The broker is unreachable.");
    one("#stale").hidden = !failure || (failure === one("#error")?.textContent && !one("tbody"));
    one("#stale").textContent = failure ? `This data is stale, from ${loaded}. ${failure}` : "";
  }
  one("#updated").textContent = `${paused() ? "Paused at" : "Updated"} ${loaded}`;
  // An expensive page is refreshed less often.
  setTimeout(tick, Math.min(Math.max(interval, 50 * (performance.now() - began)), 30000));
}

document.addEventListener("change", ({ target }) => {
  if (target.id === "all") all("[name=selected]").forEach((box) => (box.checked = target.checked));
});

// A second click would discard the first response, which may have a secret that is shown only once.
let submitted = -Infinity;
one("form.edit")?.addEventListener("submit", (event) => {
  if (event.timeStamp - submitted < 2 * interval) event.preventDefault();
  else submitted = event.timeStamp;
});

// A form that the Back button restores is a new one. With its old ID, it would report success without running.
addEventListener("pageshow", ({ persisted }) => {
  const id = one("form.edit [name=form]");
  if (!persisted || !id) return;
  id.value = crypto.getRandomValues(new Uint32Array(4)).join("-");
  submitted = -Infinity;
});

if (one("#follow")) setTimeout(tick, interval);
