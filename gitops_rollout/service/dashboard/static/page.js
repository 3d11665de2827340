// Live updates, filtering while typing, local times and copy buttons. Every page also works without this script.
const REFRESH_MS = 15000; // pods and plots change without a pass
const LOADING_MS = 2000;
const relativeForms = {
  relative: new Intl.RelativeTimeFormat(document.documentElement.lang, { numeric: "auto" }),
  brief: new Intl.RelativeTimeFormat(document.documentElement.lang, { style: "narrow" }),
};
const units = [["day", 86400], ["hour", 3600], ["minute", 60], ["second", 1]];
const live = document.getElementById("live");
const filter = document.getElementById("filter");

function clock(moment, more = {}) {
  return moment.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", hourCycle: "h23", ...more });
}

function showTimes() {
  for (const element of document.querySelectorAll("[datetime]")) {
    const moment = new Date(element.getAttribute("datetime"));
    if (Number.isNaN(moment.getTime())) continue;
    const seconds = (moment - Date.now()) / 1000;
    const [unit, size] = units.find(([, size]) => Math.abs(seconds) >= 2 * size) ?? units[3];
    const relative = relativeForms[element.dataset.form];
    element.textContent = relative ? relative.format(Math.round(seconds / size), unit) : clock(moment);
    if (element.dataset.form === "date" && moment.toDateString() !== new Date().toDateString()) {
      const day = moment.toLocaleDateString([], { month: "short", day: "numeric" });
      element.textContent = `${day} ${element.textContent}`;
    }
    element.setAttribute("title", moment.toLocaleString());
  }
}

function showConnection(isConnected) {
  live.textContent = isConnected ? "Live" : "Disconnected: this may be out of date";
  live.classList.toggle("failed", !isConnected);
}

// Replace the content, keeping the focus and everything that the user has opened, chosen or scrolled.
function replaceContent(page) {
  const all = (selector) => [...document.querySelectorAll(`main :is(${selector})`)];
  const nameOf = (element) => `${element.tagName} ${element.id || element.getAttribute("href") || element.parentElement.id}`;
  const controls = "a, summary, select, button, [tabindex]";
  const focused = all(controls).includes(document.activeElement) && nameOf(document.activeElement);
  const kept = [["details", "open"], ["select[data-chosen]", "value"], [".timeline", "scrollLeft"]].flatMap(
    ([selector, property]) => all(selector).map((element) => [element.id, property, element[property]]),
  );
  document.querySelector("main").replaceWith(document.adoptNode(page.querySelector("main")));
  document.title = page.title;
  for (const [id, property, value] of kept) {
    const element = document.getElementById(id);
    if (!element) continue;
    element[property] = value;
    if (property === "value") element.dataset.chosen = "";
  }
  showTimes();
  all(controls).find((element) => nameOf(element) === focused)?.focus({ preventScroll: true });
}

let timer, running = false, due = false;

function scheduleRefresh() {
  clearTimeout(timer);
  timer = setTimeout(refreshIfIdle, document.querySelector("[data-loading]") ? LOADING_MS : REFRESH_MS);
}

// One request at a time: changes that arrive during it cause a single further one.
async function refresh() {
  due = true;
  if (running) return;
  running = true;
  while (due) {
    due = false;
    try {
      const response = await fetch(location.href);
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      const isOurs = page.querySelector("main#main") !== null;
      if (isOurs) replaceContent(page);
      showConnection(isOurs);
    } catch {
      showConnection(false);
    }
  }
  running = false;
  scheduleRefresh();
}

// A hidden tab causes no load, and a refresh must not drop the text that the user is selecting.
function refreshIfIdle() {
  const selection = getSelection();
  const isSelecting = !selection.isCollapsed && document.querySelector("main").contains(selection.anchorNode);
  if (document.hidden || isSelecting) scheduleRefresh();
  else refresh();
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

const events = new EventSource("/events");
events.onopen = () => showConnection(true);
events.onerror = () => showConnection(false);
events.addEventListener("changed", (event) => {
  const place = decodeURIComponent(location.pathname).replace("/rollouts/", "");
  if (filter || JSON.parse(event.data).some((changed) => !changed || changed === place)) refreshIfIdle();
});
document.addEventListener("visibilitychange", refreshIfIdle);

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
showTimes();
scheduleRefresh();
