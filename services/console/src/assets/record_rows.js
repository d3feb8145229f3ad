// The rows of records and the sheet of one record: colour, marks, opening in place, and the menu of a field.

import { addFolds, colour, element, mark } from "./record_json.js";

/** The letters that a row shows before a mark, if it leaves out the start of a value. */
const LEAD_LETTERS = 16;
/** The heights of the bars of matches, which have a scale of their own. */
const MIN_MATCHES_PERCENT = 10;
const MAX_MATCHES_PERCENT = 70;

const table = document.getElementById("records");
/** The texts that the search looks for. @type {string[]} */
const texts = JSON.parse(table?.dataset.texts ?? "[]");

/**
 * Fetches a page of the console. One that no click has asked for does not prolong the session.
 * @param {string} address @param {string} id An element that the page has unless it tells of a problem.
 * @param {boolean} isClicked @param {AbortSignal} [signal] @returns {Promise<Document>}
 */
export async function fetchPage(address, id, isClicked, signal) {
  const response = await fetch(address, { signal, headers: isClicked ? {} : { "Weir-Refresh": "1" } }).catch(() => null);
  if (!response) throw new Error("The server does not answer.");
  if (response.redirected || response.status === 401) throw new Error("The session has ended. Reload the page to sign in.");
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (page.getElementById(id)) return page;
  throw new Error(page.querySelector(".notice.bad p, .empty p")?.textContent ?? `The server answers with status ${response.status}.`);
}

/** Prepares rows that are in the table. @param {HTMLTableRowElement[]} rows */
export function decorate(rows) {
  for (const row of rows.filter((it) => it.dataset.time)) {
    for (const code of row.querySelectorAll("code")) {
      if (code.matches(".json")) colour(code);
      mark(code, texts);
    }
    const button = Object.assign(element("button", "opener"), { type: "button", ariaLabel: "Open the record", ariaExpanded: "false" });
    row.cells[0].prepend(button);
  }
  // All are measured before any is changed, so the table is laid out once.
  const isCutOff = (/** @type {Element} */ it) => it.getBoundingClientRect().right > (it.closest("td")?.getBoundingClientRect().right ?? 0);
  rows.flatMap((row) => row.querySelector(".value mark") ?? []).filter(isCutOff).forEach(bringIntoView);
  drawMatches();
}

/** Hides the start of a value, up to shortly before its first mark. @param {Element} first */
function bringIntoView(first) {
  const code = first.closest("code");
  if (!code) return;
  const before = document.createRange();
  before.setStart(code, 0);
  before.setEndBefore(first);
  const letters = [...before.toString()];
  if (letters.length <= LEAD_LETTERS) return;
  const lead = letters.slice(-LEAD_LETTERS).join("");
  before.deleteContents();
  code.prepend(element("span", "muted", `…${lead}`));
}

/** Draws the listed matches over the bars of all records. */
function drawMatches() {
  const bars = [...document.querySelectorAll(".histogram.filtered a")].filter((it) => it instanceof SVGElement);
  const times = [...(table?.querySelectorAll("tr[data-time]") ?? [])].map((row) => Number(row.getAttribute("data-time")));
  const counts = bars.map(({ dataset }) => times.filter((it) => it >= Number(dataset.from) && it < Number(dataset.until)).length);
  const highest = Math.max(...counts, 1);
  bars.forEach((bar, index) => {
    bar.querySelector(".matches")?.remove();
    const rect = bar.lastElementChild?.cloneNode();
    if (!counts[index] || !(rect instanceof SVGElement)) return;
    const height = Math.max((MAX_MATCHES_PERCENT * counts[index]) / highest, MIN_MATCHES_PERCENT);
    rect.classList.add("matches");
    rect.setAttribute("y", String(100 - height));
    rect.setAttribute("height", String(height));
    bar.append(rect);
  });
}

/** Colours the key and the value of a sheet, and gives each a button that copies it. @param {Element} sheet */
function prepare(sheet) {
  for (const part of sheet.querySelectorAll("#key, #value")) {
    const code = part.querySelector("pre");
    if (!(part instanceof HTMLElement && code)) continue;
    part.dataset.part = part.id;
    if (part.matches(".json")) {
      colour(code, JSON.parse(part.dataset.times ?? "{}"));
      addFolds(code);
    }
    mark(code, texts);
    // A copy of its start would be taken for the whole, and escapes for its letters.
    if (part.matches("[data-cut], [data-escaped], .digits")) continue;
    const copy = Object.assign(element("button", "small", "Copy"), { type: "button" });
    copy.toggleAttribute("data-copy");
    part.append(copy);
  }
  for (const code of sheet.querySelectorAll("#headers code")) mark(code, texts);
}

/** Shows the whole record below its row, or hides it again. @param {HTMLTableRowElement} row */
async function toggle(row) {
  const opener = row.querySelector(".opener");
  const link = row.querySelector(".offset a");
  if (!(opener && link instanceof HTMLAnchorElement)) return;
  const wasOpen = opener.ariaExpanded === "true";
  opener.ariaExpanded = String(!wasOpen);
  if (wasOpen) return row.nextElementSibling?.remove();
  const cell = Object.assign(element("td", "", element("p", "muted", "Loading…")), { colSpan: row.cells.length });
  row.after(element("tr", "opened", cell));
  try {
    const page = await fetchPage(link.href, "sheet", true);
    const sheet = element("div", "sheet", ...page.querySelectorAll("#sheet > *"));
    prepare(sheet);
    for (const named of sheet.querySelectorAll("[id]")) named.removeAttribute("id");
    const own = Object.assign(element("a", "", "Open its page"), { href: link.href });
    const links = [own, ...page.querySelectorAll(".top a[href$='/again'], .content > .facts a")];
    for (const it of links) it.className = "button small";
    cell.replaceChildren(element("div", "buttons", ...links, ...page.querySelectorAll(".top .remark .badge")), sheet);
  } catch (error) {
    cell.replaceChildren(element("p", "", error instanceof Error ? error.message : String(error)));
  }
}

/** Offers to show a field as a column, or to search for its value. @param {HTMLElement} name */
function offer(name) {
  const part = name.closest("[data-part]");
  if (!(part instanceof HTMLElement)) return;
  const { path = "", value } = name.dataset;
  const field = part.dataset.part === "key" || /^(key|value|headers?)(\.|$)/.test(path) ? `${part.dataset.part}.${path}` : path;
  const link = (/** @type {string} */ label, /** @type {string} */ parameter, /** @type {(old: string) => string} */ change) => {
    const address = new URL(table ? location.href : `..${location.search}`, location.href);
    address.pathname = address.pathname.replace(/\/$/, "");
    for (const stale of ["position", "found", "searched", "skipped", "undecoded", "judged", "unseen", "incomparable", "go"]) address.searchParams.delete(stale);
    address.searchParams.set(parameter, change(address.searchParams.get(parameter) ?? ""));
    return Object.assign(element("a", "", label), { href: address.href });
  };
  const menu = element("div", "field-menu", element("code", "muted", field));
  if (!field.includes(",")) menu.append(link("Show as a column", "columns", (old) => (old ? `${old},${field}` : field)));
  const quoted = /^[\w.@$-]+$/.test(field) && !/^(and|or|not)$/i.test(field) ? field : JSON.stringify(field);
  if (value && !part.matches("[data-cut]")) menu.append(link("Search for this value", "where", () => `${quoted} = ${value}`));
  const [inner, outer] = [name, part].map((it) => it.getBoundingClientRect());
  menu.style.translate = `${inner.left - outer.left}px ${inner.bottom - outer.top}px`;
  part.append(menu);
}

document.addEventListener("click", ({ target }) => {
  if (!(target instanceof HTMLElement) || target.closest("a")) return;
  document.querySelector(".field-menu")?.remove();
  // The user may be selecting text.
  if (getSelection()?.toString() && !target.matches(".opener")) return;
  const name = target.closest(".sheet .name");
  const row = target.closest("#records tr[data-time]");
  if (name instanceof HTMLElement) offer(name);
  else if (row instanceof HTMLTableRowElement) toggle(row);
});

document.addEventListener("keydown", ({ key }) => key === "Escape" && document.querySelector(".field-menu")?.remove());

decorate([...(table?.querySelector("tbody")?.rows ?? [])]);
for (const sheet of document.querySelectorAll("#sheet")) prepare(sheet);
