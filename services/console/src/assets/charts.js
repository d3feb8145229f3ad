// The time axis of charts, the values under the pointer, and the zoom. The server has written a text for each moment.

import { offsetMs, onEachChange, wallClock, zoneName } from "./time.js";
import { pushAddress } from "./updates.js";

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const MONTH_MS = 30 * DAY_MS;
/** The round distances between ticks. */
const STEPS_MS = [
  ...[SECOND_MS, MINUTE_MS].flatMap((unit) => [1, 2, 5, 10, 15, 30].map((count) => count * unit)),
  ...[1, 2, 3, 6, 12, 24, 48, 168, 336].map((count) => count * HOUR_MS),
  ...[1, 2, 3, 6, 12, 24, 60, 120, 600, 1200, 12_000, 60_000].map((count) => count * MONTH_MS),
];
const MIN_TICK_DISTANCE_PX = 64;
/** A shorter drag is a click. */
const MIN_DRAG_PX = 8;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

/** @param {Element} chart @returns {number[]} */
const timesOf = (chart) => (chart.getAttribute("data-times") ?? "").split("|").map(Number);

/** @param {Element} chart @param {number} timeMs @returns {number} */
const leadAt = (chart, timeMs) => (chart.matches("[data-utc]") ? 0 : offsetMs(timeMs));

/** The round times from `from` to `until`, all on the wall clock. @param {number} from @param {number} until @param {number} step */
function roundTimes(from, until, step) {
  const months = Math.floor(step / MONTH_MS);
  const start = new Date(from);
  const monthOfStart = start.getUTCFullYear() * 12 + start.getUTCMonth();
  const times = [];
  for (let index = Math.floor(months ? monthOfStart / months : from / step); ; index++) {
    const time = months ? new Date(0).setUTCFullYear(0, index * months) : index * step;
    if (!(time <= until)) return times;
    if (time >= from) times.push(time);
  }
}

/** @param {number} wallMs @param {number} step @returns {string} */
function tickLabel(wallMs, step) {
  const date = new Date(wallMs);
  const month = MONTHS[date.getUTCMonth()];
  if (step >= MONTH_MS) return date.getUTCMonth() ? month : String(date.getUTCFullYear());
  if (wallMs % DAY_MS === 0) return `${month} ${date.getUTCDate()}`;
  return wallClock(wallMs, 0).slice(11, step < MINUTE_MS ? 19 : 16);
}

/** @param {Element} chart */
function drawTimeAxis(chart) {
  const axis = chart.querySelector(".x");
  if (!axis) return;
  const times = timesOf(chart);
  const first = times[0];
  const last = times[times.length - 1];
  const least = Math.max(((last - first) * MIN_TICK_DISTANCE_PX) / axis.clientWidth, chart.matches("[data-dates]") ? DAY_MS : 0);
  const step = STEPS_MS.find((it) => it >= least) ?? STEPS_MS[STEPS_MS.length - 1];
  const ticks = roundTimes(first + leadAt(chart, first), last + leadAt(chart, last), step).map((wallMs) => {
    const tick = Object.assign(document.createElement("span"), { textContent: tickLabel(wallMs, step) });
    tick.style.left = `${((wallMs - leadAt(chart, wallMs - leadAt(chart, wallMs)) - first) / (last - first || 1)) * 100}%`;
    return tick;
  });
  chart.querySelector(".moment")?.setAttribute("data-zone", chart.matches("[data-dates], [data-zoneless]") ? "" : zoneName(leadAt(chart, last)));
  // A range without a round time keeps the server's two labels.
  if (!ticks.length) return;
  axis.classList.add("ticks");
  axis.replaceChildren(...ticks);
}

onEachChange(() => document.querySelectorAll(".chart:has(.moment:not([data-zone]))").forEach(drawTimeAxis));
addEventListener("resize", () => document.querySelectorAll(".chart").forEach(drawTimeAxis));

/** @type {Map<Element, string | null>} The texts that the pointer has replaced. */
const replaced = new Map();
/** @type {{ drawing: SVGSVGElement, clientX: number } | undefined} The start of a drag. */
let drag;

/** The place of the pointer in a drawing, from 0 to 1. @param {Element} drawing @param {number} clientX */
function shareAt(drawing, clientX) {
  const { left, width } = drawing.getBoundingClientRect();
  return Math.min(Math.max((clientX - left) / width, 0), 1);
}

/** @param {Element} drawing @param {number} clientX @returns {number} */
function timeAt(drawing, clientX) {
  const times = timesOf(drawing.parentElement ?? drawing);
  return Math.round(times[0] + shareAt(drawing, clientX) * (times[times.length - 1] - times[0]));
}

/** @param {Element | null} label @param {string} text */
function replace(label, text) {
  if (!label) return;
  replaced.set(label, label.textContent);
  label.textContent = text;
}

/** @param {Element} chart @param {SVGSVGElement} drawing @param {number} clientX */
function showValues(chart, drawing, clientX) {
  const times = timesOf(chart);
  const pointed = timeAt(drawing, clientX);
  const distances = times.map((time) => Math.abs(time - pointed));
  const nearest = distances.indexOf(Math.min(...distances));
  const span = times[times.length - 1] - times[0];
  const x = ((times[nearest] - times[0]) / (span || 1)) * drawing.viewBox.baseVal.width;
  drawing.querySelector(".pointer")?.setAttribute("transform", `translate(${x})`);
  const start = Number(chart.getAttribute("data-starts")?.split("|")[nearest] ?? times[nearest]);
  const [from, until] = [start, times[nearest]].map((time) => {
    const moment = wallClock(time, leadAt(chart, time));
    return chart.matches("[data-dates]") ? moment.slice(0, 10) : moment.slice(span < DAY_MS ? 11 : 0, 19);
  });
  replace(chart.querySelector(".moment"), from === until ? until : `${from} to ${until}`);
  for (const label of chart.querySelectorAll("[data-values]")) replace(label, label.getAttribute("data-values")?.split("|")[nearest] ?? "");
}

/** @param {SVGSVGElement} drawing @param {number} fromX @param {number} toX */
function showSelection(drawing, fromX, toX) {
  const [left, right] = [Math.min(fromX, toX), Math.max(fromX, toX)].map((x) => shareAt(drawing, x) * 100);
  drawing.querySelector(".selection")?.setAttribute("x", `${left}%`);
  drawing.querySelector(".selection")?.setAttribute("width", `${right - left}%`);
}

document.addEventListener("pointermove", ({ target, clientX }) => {
  for (const [label, text] of replaced) label.textContent = text;
  replaced.clear();
  const drawing = target instanceof Element && target.closest(".chart > svg");
  if (drawing instanceof SVGSVGElement && drawing.parentElement) showValues(drawing.parentElement, drawing, clientX);
  if (drag) showSelection(drag.drawing, drag.clientX, clientX);
});

document.addEventListener("pointerdown", ({ target, clientX, button, pointerId }) => {
  const drawing = target instanceof Element && button === 0 && target.closest("[data-zooms] > svg");
  if (!(drawing instanceof SVGSVGElement)) return;
  drawing.setPointerCapture(pointerId);
  drag = { drawing, clientX };
});

/** @param {PointerEvent} event */
function endDrag({ type, clientX }) {
  if (!drag) return;
  const { drawing, clientX: startX } = drag;
  drag = undefined;
  showSelection(drawing, 0, 0);
  if (type === "pointercancel" || Math.abs(clientX - startX) < MIN_DRAG_PX) return;
  const address = new URL(location.href);
  address.searchParams.set("zoom", [Math.min(startX, clientX), Math.max(startX, clientX)].map((x) => timeAt(drawing, x)).join(".."));
  // Unlike a navigation, a reload keeps the place to which the user has scrolled.
  pushAddress(address);
  location.reload();
}

document.addEventListener("pointerup", endDrag);
document.addEventListener("pointercancel", endDrag);
