// Follows the link to the next step of a search or of the live view, and moves that page's rows into this one.

import "./record_bar.js";
import { decorate, fetchPage } from "./record_rows.js";

/** The rows after which a search waits for the user. */
const WANTED_ROWS = 50;
/** The most rows of the table. The live view drops its oldest ones, and a search goes on in a new page. */
const MAX_ROWS = 500;
/** The live view's pause after a step that has caught up, and after one that has not. */
const IDLE_MS = 700;
const BUSY_MS = 100;

/**
 * Waits for `ms`, and then for as long as the tab is hidden.
 * @param {number} ms @param {AbortSignal} signal
 */
async function pause(ms, signal) {
  await new Promise((resume) => setTimeout(resume, ms));
  while (document.hidden) {
    await new Promise((resume) => document.addEventListener("visibilitychange", resume, { once: true }));
  }
  signal.throwIfAborted();
}

class Follower {
  #button = document.createElement("button");
  /** Ends the steps in progress. @type {AbortController | undefined} */
  #running;
  #link;
  #table;
  #isLive;

  /** @param {HTMLAnchorElement} link @param {Element} table */
  constructor(link, table) {
    this.#link = link;
    this.#table = table;
    this.#isLive = link.matches("[data-live]");
    this.#button.id = link.id;
  }

  start() {
    this.#link.replaceWith(this.#button);
    this.#button.addEventListener("click", () => this.#onClick());
    const visited = history.state?.records;
    if (!this.#isLive && visited?.rows > this.#count()) this.#restore(visited.rows, visited.scrollY);
    else if (this.#link.matches("[data-goes-on]")) this.#run(false);
    else this.#stop();
    // Any click may lead to another page, from which the user comes back.
    document.addEventListener("click", () => this.#remember(), { capture: true });
  }

  /** @returns {number} */
  #count() {
    return this.#table.querySelectorAll(":scope > :not(.opened)").length;
  }

  /** Notes how far the list has come. The records themselves are not stored in the browser. */
  #remember() {
    history.replaceState({ ...history.state, records: { rows: this.#count(), scrollY } }, "");
  }

  /** Loads the rows of the last visit again. @param {number} rows @param {number} top */
  async #restore(rows, top) {
    await this.#run(false, rows);
    if (this.#count() >= rows) scrollTo({ top });
  }

  #onClick() {
    if (this.#running) this.#stop();
    else if (!this.#isLive && this.#count() >= MAX_ROWS) location.assign(this.#link.href);
    else this.#run(true);
  }

  #stop() {
    this.#running?.abort();
    this.#running = undefined;
    this.#button.textContent = "Continue";
  }

  /** @param {boolean} isClicked @param {number} [minRows] The rows that the table must have at least. */
  async #run(isClicked, minRows = 0) {
    const { signal } = (this.#running = new AbortController());
    const status = document.getElementById("status");
    status?.replaceChildren();
    this.#button.textContent = "Stop";
    try {
      let rows = 0;
      let isFirst = true;
      do {
        const page = await fetchPage(this.#link.href, "coverage", isClicked && isFirst, signal);
        signal.throwIfAborted();
        const added = this.#take(page);
        rows += added;
        isFirst = false;
        await pause(this.#pauseMs(added), signal);
      } while (!this.#button.hidden && (minRows ? this.#count() < minRows : this.#goesOn(rows)));
    } catch (error) {
      if (signal.aborted) return;
      status?.replaceChildren(error instanceof Error ? error.message : String(error));
    }
    this.#stop();
  }

  /** @param {number} rows The rows since the user's last click. @returns {boolean} */
  #goesOn(rows) {
    return this.#link.matches("[data-goes-on]") && (this.#isLive || rows < WANTED_ROWS);
  }

  /** @param {number} rows @returns {number} */
  #pauseMs(rows) {
    if (!this.#isLive) return 0;
    return rows === WANTED_ROWS ? BUSY_MS : IDLE_MS;
  }

  /**
   * Takes over rows, coverage and link at once, so that a stop loses and repeats no record.
   * @param {Document} page @returns {number} The number of new rows.
   */
  #take(page) {
    const rows = [...(page.querySelector("tbody")?.rows ?? [])];
    if (this.#isLive) this.#table.prepend(...rows);
    else this.#table.append(...rows);
    while (this.#isLive && this.#table.childElementCount > MAX_ROWS) this.#table.lastElementChild?.remove();
    decorate(rows);
    for (const newer of page.querySelectorAll("#coverage, #nothing, #doubt, #defaults:not([hidden])")) {
      const older = document.getElementById(newer.id);
      if (!newer.isEqualNode(older)) older?.replaceWith(newer);
    }
    document.getElementById("gaps")?.remove();
    document.querySelector(".content")?.prepend(...page.querySelectorAll("#gaps"));
    const link = page.getElementById("next");
    if (link instanceof HTMLAnchorElement) this.#link = link;
    else this.#button.hidden = true;
    return rows.length;
  }
}

const next = document.getElementById("next");
const records = document.querySelector(".records tbody");
if (next instanceof HTMLAnchorElement && records) new Follower(next, records).start();
