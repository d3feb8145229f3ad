// Fills the panels of a dashboard, and refreshes them while the tab is visible.

import { fetchPart } from "./updates.js";

/** The most queries at once. Browsers have few connections to a node, and a node runs few queries. */
const MAX_RUNNING = 2;
/** The time after which a panel says that it still waits for its refresh. */
const LATE_MS = 10_000;

/** Whether new content would take something from the user. @param {Element} answer @returns {boolean} */
function isUsed(answer) {
  const selection = getSelection();
  const isSelected = Boolean(selection?.toString()) && answer.contains(selection?.anchorNode ?? null);
  return isSelected || answer.querySelector(":focus-visible, .chart > svg:active") !== null;
}

/** Says why an answer is old, until the next one replaces it. @param {Element} answer @param {string} cause */
function markOld(answer, cause) {
  if (!answer.hasChildNodes()) return;
  answer.querySelector(".outdated")?.remove();
  answer.append(Object.assign(document.createElement("small"), { className: "cut outdated", textContent: `Not refreshed: ${cause}.` }));
}

/** Shows a failure in place of the answer, so that no old figure passes for a new one. @param {Element} panel @param {boolean} isFirst */
async function fill(panel, isFirst) {
  const answer = panel.querySelector(".answer");
  if (!answer) return;
  // The header keeps an open tab from prolonging its session.
  const shown = await fetchPart("answer", panel.getAttribute("data-address") ?? "", { headers: { "Weir-Refresh": "1" } }).then(
    (newer) => [...newer.childNodes],
    (error) => [Object.assign(document.createElement("p"), { className: "notice warning", textContent: error.message })],
  );
  panel.ariaBusy = null;
  const hasFailed = shown.some((node) => node instanceof Element && node.matches(".notice"));
  if (!isFirst && !hasFailed && isUsed(answer)) return markOld(answer, "the panel has the focus or a selection");
  const { scrollLeft = 0, scrollTop = 0 } = answer.querySelector(".table") ?? {};
  answer.replaceChildren(...shown);
  answer.querySelector(".table")?.scrollTo(scrollLeft, scrollTop);
}

/** @param {boolean} isFirst */
async function fillAll(isFirst) {
  const waiting = [...document.querySelectorAll(".panel")];
  for (const panel of waiting) panel.ariaBusy = "true";
  const late = setTimeout(() => {
    for (const answer of document.querySelectorAll(".panel[aria-busy] .answer")) markOld(answer, "the server has not answered yet");
  }, LATE_MS);
  const work = async () => {
    for (let panel; (panel = waiting.shift()); ) await fill(panel, isFirst);
  };
  await Promise.all(Array.from({ length: MAX_RUNNING }, work));
  clearTimeout(late);
}

const refreshMs = Number(document.getElementById("dashboard")?.dataset.refreshSeconds) * 1000;
await fillAll(true);
while (refreshMs) {
  await new Promise((resume) => setTimeout(resume, refreshMs));
  while (document.hidden) {
    await new Promise((resume) => document.addEventListener("visibilitychange", resume, { once: true }));
  }
  await fillAll(false);
}
