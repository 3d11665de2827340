// Live updates, filtering while typing, local times and copy buttons. Every page also works without this script.
const POLL_MS = 2000;
const STALE_MS = 10000; // the page counts as current for this long after the service has confirmed it
const PAGE_TIMEOUT_MS = 30000;
const REFRESH_MS = 15000; // pods and plots change without a pass
const LOADING_MS = 2000;
const relativeForms = {
  relative: new Intl.RelativeTimeFormat(document.documentElement.lang, { numeric: "auto" }),
  brief: new Intl.RelativeTimeFormat(document.documentElement.lang, { style: "narrow" }),
};
const units = [["day", 86400], ["hour", 3600], ["minute", 60], ["second", 1]];
const live = document.getElementById("live");
const main = document.getElementById("main");
const filter = document.getElementById("filter");

function clock(moment, more = {}) {
  return moment.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", hourCycle: "h23", ...more });
}

// Writing the same text again would drop the user's selection.
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

function showTimes(root) {
  for (const element of root.querySelectorAll("[datetime]")) {
    const moment = new Date(element.getAttribute("datetime"));
    if (Number.isNaN(moment.getTime())) continue;
    const seconds = (moment - Date.now()) / 1000;
    const [unit, size] = units.find(([, size]) => Math.abs(seconds) >= 2 * size) ?? units[3];
    const relative = relativeForms[element.dataset.form];
    let text = relative ? relative.format(Math.round(seconds / size), unit) : clock(moment);
    if (element.dataset.form === "date" && moment.toDateString() !== new Date().toDateString()) {
      text = `${moment.toLocaleDateString([], { month: "short", day: "numeric" })} ${text}`;
    }
    setText(element, text);
    element.setAttribute("title", moment.toLocaleString());
  }
}

// A line must not break at the hyphens of a flag. CSS cannot prevent that, unless each word is an element.
function prepare(root) {
  showTimes(root);
  for (const code of root.querySelectorAll("main code")) {
    const parts = code.textContent.split(/(\S+)/).filter(Boolean);
    const wrap = (word) => Object.assign(document.createElement("span"), { textContent: word });
    if (parts.length > 1) code.replaceChildren(...parts.map((part) => (part.trim() ? wrap(part) : part)));
  }
}

// Nodes with the same key are the same thing in two versions of the page. Others are replaced.
function keyOf(node) {
  if (!(node instanceof Element)) return node.nodeName;
  const names = ["href", "name", "value"].map((name) => node.getAttribute(name));
  return `${node.nodeName} ${node.id || (names.find((name) => name !== null) ?? node.classList[0])}`;
}

const USERS_ATTRIBUTES = ["open", "data-readout", "data-chosen"];

// Change only what differs, so that selected text, the focus, open lists and scroll positions stay.
function update(node, wanted) {
  if (!(node instanceof Element)) {
    if (node.nodeValue !== wanted.nodeValue) node.nodeValue = wanted.nodeValue;
    return;
  }
  const chosen = node.matches("select[data-chosen]") ? node.value : null;
  for (const name of new Set([...node.getAttributeNames(), ...wanted.getAttributeNames()])) {
    const value = wanted.getAttribute(name);
    if (USERS_ATTRIBUTES.includes(name) || value === node.getAttribute(name)) continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  const unused = Map.groupBy(node.childNodes, keyOf);
  const pairs = [...wanted.childNodes].map((child) => [unused.get(keyOf(child))?.shift(), child]);
  for (const gone of [...unused.values()].flat()) gone.remove();
  // Moving an element would drop its selection and focus, so the others move around it.
  const users = [getSelection().anchorNode, document.activeElement];
  const pinned = pairs.find(([old]) => old instanceof Element && users.some((used) => old.contains(used)))?.[0];
  let next = node.firstChild;
  for (const [old, child] of pairs) {
    if (old && (old === next || old === pinned)) next = old.nextSibling;
    else node.insertBefore(old ?? child, next);
    if (old) update(old, child);
  }
  if (chosen !== null && node.value !== chosen && [...node.options].some(({ value }) => value === chosen)) node.value = chosen;
}

let confirmedAt = performance.timeOrigin, refreshedAt = Date.now();
let pollFailed = false, refreshFailed = false, isRefused = false;
let isPolling = false, isRefreshing = false, isOutdated = false;

function showFreshness() {
  const since = `Not updated since ${clock(new Date(confirmedAt), { second: "2-digit" })}`;
  const warning = [
    [isRefused, `${since}: the token is no longer valid. Reload the page.`],
    [pollFailed || refreshFailed, `${since}: the service does not answer.`],
    [Date.now() - confirmedAt > STALE_MS, `${since}: waiting for the service.`],
    [main.dataset.lags, `May be out of date: no recent pass of ${main.dataset.lags} has succeeded.`],
  ].find(([applies]) => applies)?.[1];
  setText(live, warning ?? (isOutdated ? "Updating" : "Live"));
  live.classList.toggle("stale", warning !== undefined);
}

async function request(path, timeout) {
  const response = await fetch(location.origin + path, { signal: AbortSignal.timeout(timeout) });
  isRefused = response.status === 401; // asking again would only repeat the browser's login prompt
  if (isRefused) throw new Error("refused");
  return [response, await response.text()];
}

// One request at a time: a change of the filter during it causes a single further one.
async function refresh() {
  if (isRefreshing) return;
  isRefreshing = true;
  const path = () => location.pathname + location.search;
  for (let requested; requested !== path(); ) {
    requested = path();
    const startedAt = Date.now();
    try {
      const [, text] = await request(requested, PAGE_TIMEOUT_MS);
      if (requested !== path()) continue;
      const page = new DOMParser().parseFromString(text, "text/html");
      const [content, form] = [page.querySelector("main#main"), page.getElementById("filter")];
      if (!content) throw new Error("a proxy has answered");
      prepare(page);
      update(main, content);
      if (filter && form) update(filter, form);
      document.title = page.title;
      confirmedAt = Math.max(confirmedAt, startedAt);
      [refreshedAt, refreshFailed, isOutdated] = [Date.now(), false, false];
    } catch {
      refreshFailed = true;
    }
  }
  isRefreshing = false;
  showFreshness();
}

// A hidden tab causes no load.
async function poll() {
  if (isPolling || isRefused || document.hidden) return;
  isPolling = true;
  const [startedAt, shown] = [Date.now(), main.dataset.stamp];
  try {
    const [response, stamp] = await request(`/stamp?place=${encodeURIComponent(main.dataset.place ?? "")}`, STALE_MS);
    pollFailed = !response.ok;
    if (response.ok && shown === main.dataset.stamp) {
      isOutdated = stamp !== shown;
      if (!isOutdated) confirmedAt = Math.max(confirmedAt, startedAt);
    }
  } catch {
    pollFailed = true;
  }
  isPolling = false;
  const lifetime = document.querySelector("[data-loading]") ? LOADING_MS : REFRESH_MS;
  if (!pollFailed && (isOutdated || refreshFailed || Date.now() - refreshedAt >= lifetime)) refresh();
  showFreshness();
}

async function copy(button) {
  const command = button.previousElementSibling;
  try {
    await navigator.clipboard.writeText(command.textContent);
    button.textContent = "Copied";
  } catch {
    // The clipboard API needs HTTPS or localhost.
    getSelection().selectAllChildren(command);
    button.textContent = document.execCommand("copy") ? "Copied" : "Selected";
  }
}

function tick() {
  showFreshness();
  poll();
}

filter?.addEventListener("submit", (event) => event.preventDefault());
filter?.addEventListener("input", () => {
  const query = new URLSearchParams([...new FormData(filter)].filter(([, value]) => value));
  history.replaceState(null, "", query.size ? `/?${query}` : "/");
  refresh();
});
document.addEventListener("change", (event) => { event.target.dataset.chosen = ""; });
document.addEventListener("click", (event) => { if (event.target.matches(".copy")) copy(event.target); });
document.addEventListener("keydown", (event) => {
  const box = document.getElementById("search");
  if (event.key === "/" && box && document.activeElement !== box) { event.preventDefault(); box.focus(); }
});
document.addEventListener("pointerover", (event) => {
  for (const chart of document.querySelectorAll("[data-readout]")) delete chart.dataset.readout;
  const { at, values } = event.target.dataset ?? {};
  if (values) event.target.closest(".chart").dataset.readout = `${clock(new Date(at), { second: "2-digit" })}  ${values}`;
});
prepare(document);
if (!("static" in main.dataset)) {
  document.addEventListener("visibilitychange", tick);
  addEventListener("pageshow", tick);
  setInterval(tick, POLL_MS);
}
